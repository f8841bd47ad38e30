/** Animation frame and interval loops that run while a panel is shown. */

/** Calls `work` on each frame with the time in milliseconds, until `signal` is aborted. */
export function onFrames(signal: AbortSignal, work: (now: number) => void): void {
  const frame = (now: number): void => {
    if (!signal.aborted) {
      work(now);
      requestAnimationFrame(frame);
    }
  };
  requestAnimationFrame(frame);
}

/** Calls `work` every `intervalMs` milliseconds, until `signal` is aborted. */
export function every(intervalMs: number, signal: AbortSignal, work: () => void): void {
  const timer = setInterval(work, intervalMs);
  signal.addEventListener('abort', () => {
    clearInterval(timer);
  });
}

/** Matches if the visitor prefers reduced motion. */
export const calm = matchMedia('(prefers-reduced-motion: reduce)');

/** Returns the interval between redraws of live charts, in milliseconds. */
export function drawingMs(): number {
  return calm.matches ? 1_000 : 250;
}
