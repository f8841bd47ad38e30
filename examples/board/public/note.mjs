/** Shows the note that `read` returns, and passes the submitted text to `write`. */
export function showNote({ read, write }) {
  let writeError;

  document.querySelector('form').onsubmit = async (event) => {
    event.preventDefault();
    writeError = await write(document.querySelector('input').value).then(
      () => undefined,
      (error) => error.message,
    );
  };

  async function refresh() {
    try {
      const note = await read();
      show({
        text: note?.text ?? 'No note yet',
        author: note ? `Written by ${note.author}` : '',
        error: writeError ?? '',
      });
    } catch (error) {
      show({ text: '', author: '', error: error.message });
    }
    setTimeout(refresh, 250);
  }
  refresh();
}

function show(texts) {
  for (const [id, text] of Object.entries(texts)) {
    const element = document.getElementById(id);
    // Skip unchanged text, because a screen reader announces every update.
    if (element.textContent !== text) element.textContent = text;
  }
}
