/** A card for each node, with a button that kills its process or starts it again. */
const ask = async (path, method) => (await fetch(path, { method })).json();

for (const { id, address } of await ask('/nodes')) {
  const card = document.querySelector('template').content.firstElementChild.cloneNode(true);
  const button = card.querySelector('button');
  const show = (isRunning) => {
    card.className = isRunning ? 'running' : 'killed';
    card.querySelector('h2').textContent = `Node ${id}`;
    card.querySelector('p').textContent = isRunning ? address : 'killed';
    button.textContent = `${isRunning ? 'Kill' : 'Start'} ${id}`;
    button.onclick = async () => {
      button.onclick = null;
      show(await ask(`/nodes/${id}`, isRunning ? 'DELETE' : 'PUT'));
    };
  };
  show(await ask(`/nodes/${id}`));
  document.querySelector('ul').append(card);
}
