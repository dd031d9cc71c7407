// @ts-check
// What somebody does about an alert: take care of it, silence it for a while, or close it. The node writes down who did it.
import { commentField, confirmDialog } from './confirm.js';
import { h, showDialog } from './dom.js';
import { endSilence, silenceAlerts, silenceRule } from './silences.js';
import { post } from './api.js';
/** @import { Alert } from './types.js' */

const IDS_PER_REQUEST = 7; // a matcher may have 256 bytes

/** @type {(title: string, list: Alert[]) => void} An acknowledgement that an alert already has stays. */
export function acknowledge(title, list) {
  const ids = list.filter((a) => !a.acknowledged).map((a) => a.id);
  const kept = list.length - ids.length;
  const comment = commentField();
  confirmDialog(title, 'Acknowledge', [kept > 0 && h('p', null, `${kept} of these already have an acknowledgement, which stays.`), comment],
    async (showProgress) => {
      while (ids.length > 0 && showProgress(ids.length + ' remaining…')) {
        await post('v1/alerts', { do: 'ack', why: comment.value, match: ['id=~' + ids.slice(0, IDS_PER_REQUEST).join('|')] })
          .catch((error) => { if (error.status !== 404) throw error; }); // they have all ended meanwhile
        ids.splice(0, IDS_PER_REQUEST);
      }
    });
}

/** @type {(a: Alert, about: string, why: string) => void} */
function askToClose(a, about, why) {
  const comment = commentField(why);
  confirmDialog(`Close ${a.rule} ${about}?`, 'Close alert', [h('p', null, 'The alert ends now, although no reading has cleared it. '
    + 'It starts again with the next reading that meets its condition.'), comment],
  () => post('v1/alerts', { do: 'close', why: comment.value, match: ['id=' + a.id] }));
}

/** @type {(a: Alert, about: string, handling: string) => void} Opens a dialog about one alert. */
export function actionsFor(a, about, handling) {
  const note = h('p', { class: 'bad', role: 'status' });
  const why = commentField();

  /** @param {{currentTarget: HTMLButtonElement}} event */
  const toggleAck = async ({ currentTarget: button }) => {
    button.disabled = true;
    try {
      await post('v1/alerts', { do: a.acknowledged ? 'unack' : 'ack', why: why.value, match: ['id=' + a.id] });
      dialog.close();
    } catch (error) {
      note.textContent = error.message;
    }
    button.disabled = false;
    dispatchEvent(new Event('redraw'));
  };

  /** @type {(text: string, open: () => void, kind?: string) => Element} A button that leads to another dialog. */
  const step = (text, open, kind) => h('button', { type: 'button', class: kind, 'aria-haspopup': 'dialog', onclick: () => {
    dialog.close();
    open();
  } }, text);

  const dialog = showDialog({ 'aria-labelledby': 'care' }, h('h2', { id: 'care' }, a.rule, h('small', null, about)),
    a.annotations?.summary ? h('p', null, a.annotations.summary) : null,
    handling ? h('p', { class: 'soft' }, handling) : null, why,
    h('div', { class: 'tools' },
      h('button', { type: 'button', class: !a.acknowledged && 'main', onclick: toggleAck }, a.acknowledged ? 'Unacknowledge' : 'Acknowledge'),
      a.silenced ? step('End silence…', () => endSilence(a.silenced, [a])) : step('Silence…', () => silenceAlerts([a], why.value)),
      step(`Silence all ${a.rule} alerts…`, () => silenceRule(a, why.value))),
    note,
    h('form', { method: 'dialog', class: 'tools' }, h('button', null, 'Cancel'), step('Close alert…', () => askToClose(a, about, why.value), 'apart')));
}
