import { withBase } from 'vitepress';
// Uses system fonts, so that no font is downloaded.
import DefaultTheme from 'vitepress/theme-without-fonts';
import { h } from 'vue';

// build.mjs writes first-example.md and palette.css to this folder.
import FirstExample from './first-example.md';
import './palette.css';

import './own.css';

/** Embeds the playground in a page. Other Markdown viewers show nothing for this element. */
const LivePlayground = {
  render() {
    const src = withBase('/play/index.html');
    return h('div', { class: 'playground' }, [
      h('iframe', { src, title: 'The playground' }),
      h('p', h('a', { href: src, target: '_self' }, 'Open the playground on a page of its own')),
    ]);
  },
};

/** A link to a panel of the playground. Other Markdown viewers show it as plain text. */
const PanelLink = {
  props: ['to'],
  render() {
    const href = withBase(`/play/index.html#/${this.to}`);
    return h('a', { href, target: '_self' }, this.$slots.default());
  },
};

/** The first example, shown next to the headline of the home page. */
const firstExample = () => h('div', { class: 'vp-doc first-example' }, h(FirstExample));

export default {
  extends: DefaultTheme,
  Layout: () => h(DefaultTheme.Layout, null, { 'home-hero-image': firstExample }),
  enhanceApp({ app }) {
    app.component('LivePlayground', LivePlayground);
    app.component('PanelLink', PanelLink);
  },
};
