/**
 * Sets the `dark` class before the first paint, and updates it when the theme changes. It uses the
 * theme that the reader chose on the documentation site, which VitePress saves in `localStorage`.
 * Without a saved choice, it follows the system theme.
 */
{
  const system = matchMedia('(prefers-color-scheme: dark)');
  const choice = () => {
    try {
      return localStorage.getItem('vitepress-theme-appearance');
    } catch {
      return null; // The browser blocks `localStorage` for this page.
    }
  };
  const apply = () => {
    const chosen = choice();
    const isDark = chosen === 'dark' || (chosen !== 'light' && system.matches);
    document.documentElement.classList.toggle('dark', isDark);
    dispatchEvent(new Event('theme'));
  };
  apply();
  system.addEventListener('change', apply);
  addEventListener('storage', apply);
}
