/** The page's colours, for what is drawn without style sheets. */

/** Calls `work` when the page goes from light to dark or back, until `signal` ends. */
export function onTheme(signal: AbortSignal, work: () => void): void {
  // public/theme.js sends the event.
  addEventListener('theme', work, { signal });
}

/** Returns a colour of the palette as it is now. */
export function paletteColor(name: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
}
