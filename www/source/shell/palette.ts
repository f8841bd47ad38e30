/** The page's colours, for canvases and figures that are not styled with CSS. */

/** Calls `work` when the page switches between light and dark, until `signal` is aborted. */
export function onTheme(signal: AbortSignal, work: () => void): void {
  // public/theme.js sends the event.
  addEventListener('theme', work, { signal });
}

/** Returns a palette colour in the current theme. */
export function paletteColor(name: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
}
