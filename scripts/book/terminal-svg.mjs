export const COLUMNS = 112;
const ROWS = 23;
const ROW_PX = 17;
const WIDTH_PX = 860;
const PADDING_PX = 16;
const PAUSE_MS = { min: 120, max: 1_000 };
/** How long the last screen stays. */
const HOLD_MS = 12_000;
const CLEAR_LINE = '\r\x1b[K';

/**
 * Draws a program's output, `{ atMs, text }[]`, as an SVG image that replays it in a loop. The only control sequence is
 * `CLEAR_LINE`. The image opens on the last screen, which is also what viewers without animation show.
 */
export function terminalSvg(title, writes) {
  const lines = linesOf(writes);
  const endMs = lines.at(-1).shownMs;
  const percent = (ms) => `${((100 * ms) / (endMs + HOLD_MS)).toFixed(2)}%`;
  const scroll = ({ row }) => `transform:translateY(${-Math.max(0, row + 1 - ROWS) * ROW_PX}px)`;
  const style = [
    `text{font:12px ui-monospace,Menlo,Consolas,'DejaVu Sans Mono',monospace;white-space:pre;fill:#d5dae1}`,
    '.heading{font-weight:bold;fill:#79c0ff}.cleared{opacity:0}',
    `g,text{animation:${endMs + HOLD_MS}ms step-end -${endMs}ms infinite}`,
    `g{${scroll(lines.at(-1))};animation-name:scroll}`,
    `@keyframes scroll{${lines.map((line) => `${percent(line.shownMs)}{${scroll(line)}}`).join('')}}`,
    '@media (prefers-reduced-motion){g,text{animation:none!important}}',
  ];
  const texts = [];
  for (const [index, { text, row, shownMs, clearedMs }] of lines.entries()) {
    const cleared = clearedMs === undefined ? '' : `${percent(clearedMs)}{opacity:0}`;
    style.push(`@keyframes l${index}{0%{opacity:0}${percent(shownMs)}{opacity:1}${cleared}}`);
    const lasting = text.startsWith(' ') ? 'output' : 'heading';
    const kind = clearedMs === undefined ? lasting : 'cleared';
    const escaped = text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
    texts.push(
      `<text y="${(row + 1) * ROW_PX - 4}" class="${kind}" style="animation-name:l${index}">${escaped}</text>`,
    );
  }
  const heightPx = ROWS * ROW_PX + 2 * PADDING_PX;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH_PX}" height="${heightPx}" viewBox="0 0 ${WIDTH_PX} ${heightPx}">
<title>${title}</title>
<style>
${style.join('\n')}
</style>
<rect width="100%" height="100%" rx="8" fill="#1b2028"/>
<svg x="${PADDING_PX}" y="${PADDING_PX}" height="${ROWS * ROW_PX}"><g>
${texts.join('\n')}
</g></svg>
</svg>
`;
}

/** Every text that a row has shown, with the times at which the replay shows and clears it. */
function linesOf(writes) {
  const lines = [];
  let [row, nowMs, previousMs] = [0, 0, writes[0].atMs];
  /** The line that the cursor is in. */
  let open;
  const show = (text) => {
    open ??= lines[lines.push({ text: '', row, shownMs: nowMs }) - 1];
    open.text += text;
  };
  const newLine = () => {
    [open, row] = [undefined, row + 1];
  };
  for (const { atMs, text } of writes) {
    nowMs += Math.round(Math.min(Math.max(atMs - previousMs, PAUSE_MS.min), PAUSE_MS.max));
    previousMs = atMs;
    for (const character of text.replaceAll(CLEAR_LINE, '\r')) {
      if (character === '\r') {
        if (open !== undefined) open.clearedMs = nowMs;
        open = undefined;
      } else if (character === '\n') newLine();
      else {
        if (open?.text.length === COLUMNS) newLine();
        show(character);
      }
    }
  }
  return lines;
}
