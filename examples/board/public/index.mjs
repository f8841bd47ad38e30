/** A card for each node, with a button that kills its process or starts it again. */
const { nodes, running } = await (await fetch('/cluster')).json();

for (const [at, id] of ['a', 'b', 'c'].entries()) {
  const card = document.querySelector('template').content.firstElementChild.cloneNode(true);
  const button = card.querySelector('button');
  const show = (isRunning) => {
    card.className = isRunning ? 'running' : 'killed';
    card.querySelector('h2').textContent = `Node ${id}`;
    card.querySelector('p').textContent = isRunning ? nodes[at] : 'killed';
    button.textContent = `${isRunning ? 'Kill' : 'Start'} ${id}`;
    button.onclick = async () => {
      button.onclick = null;
      await fetch(`/nodes/${id}`, { method: isRunning ? 'DELETE' : 'PUT' });
      show(!isRunning);
    };
  };
  show(running.includes(id));
  document.querySelector('ul').append(card);
}
