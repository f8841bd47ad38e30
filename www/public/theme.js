/**
 * Gives the page the class `dark` before anything is drawn, and whenever that changes. What the
 * reader has chosen on the documentation's site, which VitePress keeps, counts here as well; without
 * a choice the system decides.
 */
{
  const system = matchMedia('(prefers-color-scheme: dark)');
  const choice = () => {
    try {
      return localStorage.getItem('vitepress-theme-appearance');
    } catch {
      return null; // The browser gives this page no storage.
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
