/** Calls `work` for each item, `JOBS` at a time. Tests mostly wait, so three fill about a core. */
export async function inParallel(items, work) {
  const jobs = Number(process.env.JOBS || 3);
  if (!(jobs >= 1)) throw new Error(`JOBS has to be a positive number, not ${process.env.JOBS}.`);
  const queue = items.values();
  const worker = async () => {
    for (const item of queue) await work(item);
  };
  await Promise.all(Array.from({ length: jobs }, worker));
}
