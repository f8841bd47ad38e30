/** A note for figures that a pause holds still while the visitor changes the settings. */

import { write } from './table';

/** The markup of the note, which is empty and hidden at first. */
export const PAUSED_NOTE = '<p class="doubts paused-note" role="status"></p>';

/** Says in the note of `panel` that its figures are outdated, or clears the note. */
export function setOutdatedByPause(panel: Element, isOutdated: boolean): void {
  const text = 'Paused: these figures are from before your change. Press Pause again to go on.';
  write(panel.querySelector('.paused-note')!, isOutdated ? text : '');
}
