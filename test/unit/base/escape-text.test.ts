import { expect } from 'chai';
import { escapeLines, escapeText } from '../../../src/base/index.js';

describe('escapeText', () => {
  const odd = 'a\n\r\t\u0000\u001b[2J\u007f\u0085\u009b\u061c\u200f\u2028\u202e\u2066z';

  it('shows control and bidirectional characters as escapes', () => {
    expect(escapeText(odd)).to.equal(
      String.raw`a\n\r\t\u0000\u001b[2J\u007f\u0085\u009b\u061c\u200f\u2028\u202e\u2066z`,
    );
    expect(escapeText(escapeText(odd))).to.equal(escapeText(odd));
  });

  it('leaves the text of every language, emoji and paths as they are', () => {
    const text = 'Größe 日本語 שלום می\u200cخواهم 👩\u200d🔬 C:\\new';
    expect(escapeText(text)).to.equal(text);
  });

  it('keeps the value of JSON', () => {
    expect(JSON.parse(escapeText(JSON.stringify({ [odd]: odd })))).to.deep.equal({ [odd]: odd });
  });

  it('keeps line feeds and tabs in `escapeLines`', () => {
    expect(escapeLines('a\tb\r\n\u001b')).to.equal('a\tb\\r\n\\u001b');
  });
});
