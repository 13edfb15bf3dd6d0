/** Formats numbers for display, with few significant digits and with their unit, if any. */

export function rate(perSecond: number | undefined): string {
  if (perSecond === undefined) return '–';
  return perSecond === 0 || perSecond >= 100 ? count(Math.round(perSecond)) : perSecond.toFixed(1);
}

export function count(value: number): string {
  if (value >= 10_000_000) return `${(value / 1e6).toFixed(1)} M`;
  return value.toLocaleString('en').replaceAll(',', '\u202F');
}

/** Milliseconds without their unit. */
export function ms(value: number | undefined): string {
  if (value === undefined) return '–';
  if (value >= 100) return count(Math.round(value));
  if (value > 0 && value < 0.005) return '<0.01';
  return value >= 10 ? value.toFixed(1) : value.toFixed(2);
}

export function percent(share: number | undefined): string {
  return share === undefined ? '–' : `${Math.round(share * 100)}\u2009%`;
}

export function bytes(value: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  const power = value < 1_000 ? 0 : Math.min(units.length - 1, Math.floor(Math.log10(value) / 3));
  const shown = value / 1_000 ** power;
  return `${power > 0 && shown < 100 ? shown.toFixed(1) : Math.round(shown)}\u2009${units[power]}`;
}

export function clockTime(atMs: number): string {
  return new Date(atMs).toLocaleTimeString('en-GB');
}

/** Omits the date if it is today. */
export function dateTime(atMs: number | undefined): string {
  if (atMs === undefined) return '–';
  const dayOf = (date: Date): string => date.toLocaleDateString('en-GB', { dateStyle: 'medium' });
  const day = dayOf(new Date(atMs));
  return day === dayOf(new Date()) ? clockTime(atMs) : `${day} ${clockTime(atMs)}`;
}

export function plural(number: number, word: string): string {
  return `${count(number)} ${word}${number === 1 ? '' : 's'}`;
}
