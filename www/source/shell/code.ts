/** The example code that panels show, with syntax highlighting and a copy button. */

import { write } from './table';

type Options = Readonly<Record<string, string | number | boolean | undefined>>;

/** The markup of a code box. The panel writes its code into the `pre`. */
export const CODE_BOX = `<div class="code">
  <pre tabindex="0" role="region" aria-label="Code"></pre>
  <button type="button" class="copy">Copy</button>
  <span class="note" role="status"></span></div>`;

/** Strings, comments and keywords. The group makes `split` return them at the odd positions. */
const TOKEN =
  /('.*?'|\/\/.*|\b(?:import|from|const|new|await|async|export|let|if|return|function)\b)/;

/** Writes JavaScript into `pre`, highlighted. */
export function showCode(pre: Element, code: string): void {
  const parts = code.split(TOKEN).map((text, at) => {
    if (at % 2 === 0) {
      return text;
    }
    const className = { "'": 'string', '/': 'comment' }[text[0]!] ?? 'keyword';
    return Object.assign(document.createElement('span'), { className, textContent: text });
  });
  pre.replaceChildren(...parts);
}

/** On each click, copies the result of `text`, and shows the outcome in the next element. */
export function copyOnClick(button: Element, text: () => string, signal: AbortSignal): void {
  const say = (words: string) => (): void => {
    write(button.nextElementSibling!, words);
  };
  const copy = (): void => {
    const copied = navigator.clipboard.writeText(text());
    copied.then(say('Copied'), say('The browser does not let the page copy'));
  };
  button.addEventListener('click', copy, { signal });
}

/** Returns the source of a call with an options object, omitting `undefined` options. */
export function callWith(call: string, options: Options): string {
  const lines = Object.entries(options)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `  ${name}: ${literal(value!)},\n`);
  return `${call}({\n${lines.join('')}})`;
}

function literal(value: string | number | boolean): string {
  if (typeof value === 'string') {
    return `'${value}'`;
  }
  return value.toLocaleString('en').replaceAll(',', '_').replace('∞', 'Infinity');
}
