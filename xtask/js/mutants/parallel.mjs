/** Calls `work` for each item, `JOBS` at a time. Tests mostly wait, so three fill about a core. */
export async function inParallel(items, work) {
  const queue = items.values();
  const worker = async () => {
    for (const item of queue) await work(item);
  };
  await Promise.all(Array.from({ length: Number(process.env.JOBS ?? 3) }, worker));
}
