/** A range slider with a label and a formatted value. */

/** The settings of a slider. */
export interface Slider {
  readonly name: string;
  readonly label: string;
  /** A short note after the label, such as the technical term. */
  readonly note?: string;
  readonly min: number;
  readonly max: number;
  readonly step?: number;
  readonly value: number;
}

/** Returns the markup of a slider. */
export function slider({ name, label, note, min, max, step = 1, value }: Slider): string {
  const small = note === undefined ? '' : ` <span class="note">${note}</span>`;
  return `<div class="slider">
    <label for="${name}">${label}${small}</label>
    <output for="${name}" name="${name}-text"></output>
    <input id="${name}" name="${name}" type="range" min="${min}" max="${max}" step="${step}"
      value="${value}" />
  </div>`;
}

/** Shows a slider's formatted value, and exposes it to screen readers. */
export function sayMeaning(field: HTMLInputElement, meaning: string): void {
  field.setAttribute('aria-valuetext', meaning);
  const output = field.parentElement?.querySelector('output');
  if (output) {
    output.value = meaning;
  }
}

/** Returns the value of a logarithmic slider, rounded to two significant digits. */
export function ratioScale(field: HTMLInputElement, least: number, most: number): number {
  const part = Number(field.value) / Number(field.max);
  return Number((least * (most / least) ** part).toPrecision(2));
}
