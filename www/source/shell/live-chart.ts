/** A scrolling chart of the last 30 seconds, in the page's colours. */

import Plot from 'uplot';
import 'uplot/dist/uPlot.min.css';

import { onTheme, paletteColor } from './palette';

/** A line of the chart. */
export interface Line {
  readonly label: string;
  /** The name of one of the palette's colours. */
  readonly color: string;
  /** Whether the area below the line is coloured. */
  readonly isFilled?: boolean;
}

/** The vertical axis, which begins at zero. */
export interface Scale {
  /** Returns the upper end of the axis. It is called on each redraw. */
  top(): number;
  /** The suffix of each axis label. */
  readonly unit: string;
}

/** The axis of a rate. */
export const PERCENT: Scale = { top: () => 100, unit: ' %' };

/** A chart in `place`. It follows the element's size and the theme until `signal` is aborted. */
export class LiveChart {
  readonly #place: HTMLElement;
  readonly #lines: readonly Line[];
  readonly #scale: Scale;
  #plot: Plot | undefined;
  #data: Plot.AlignedData;

  constructor(place: HTMLElement, lines: readonly Line[], scale: Scale, signal: AbortSignal) {
    this.#place = place;
    this.#lines = lines;
    this.#scale = scale;
    this.#data = [[], ...lines.map(() => [])];
    const again = (): void => {
      this.#make();
    };
    onTheme(signal, again);
    const watch = new ResizeObserver(() => {
      this.#plot?.setSize({ width: place.clientWidth, height: place.clientHeight });
    });
    watch.observe(place);
    signal.addEventListener('abort', () => {
      watch.disconnect();
      this.#plot?.destroy();
    });
    this.#make();
  }

  /** Draws the data: first the times in seconds relative to now, then one series for each line. */
  draw(data: Plot.AlignedData): void {
    this.#data = data;
    this.#plot?.setData(data);
  }

  #make(): void {
    this.#plot?.destroy();
    const [ink, line] = [paletteColor('soft'), paletteColor('line')];
    const letters = 0.75 * Number.parseFloat(getComputedStyle(document.documentElement).fontSize);
    const axis = {
      stroke: ink,
      grid: { stroke: line, width: 1 },
      ticks: { show: false },
      font: `${letters}px system-ui, sans-serif`,
    };
    const seconds = (_: Plot, moments: number[]): string[] =>
      moments.map((moment) => (moment === 0 ? 'now' : `${moment} s`));
    const amounts = (_: Plot, levels: number[]): string[] =>
      levels.map((level) => `${level}${this.#scale.unit}`);
    this.#plot = new Plot(
      {
        width: this.#place.clientWidth,
        height: this.#place.clientHeight,
        legend: { show: false },
        cursor: { show: false },
        scales: { x: { time: false, range: [-30, 0] }, y: { range: () => [0, this.#scale.top()] } },
        axes: [
          { ...axis, values: seconds, size: 2.3 * letters, incrs: [5, 10, 30] },
          { ...axis, values: amounts, size: 4 * letters },
        ],
        series: [
          {},
          ...this.#lines.map(({ label, color, isFilled }) => ({
            label,
            stroke: paletteColor(color),
            // The palette's colours have six hex digits. Two more add an alpha channel.
            ...(isFilled && { fill: `${paletteColor(color)}40` }),
            width: 2,
            points: { show: false },
          })),
        ],
      },
      this.#data,
      this.#place,
    );
  }
}
