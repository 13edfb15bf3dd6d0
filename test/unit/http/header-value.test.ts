import { expect } from 'chai';
import { headerValue } from '../../../src/http/header-value.js';

describe('a header for an HTTP client', () => {
  it('has an extended file name if the name is not ASCII', () => {
    for (const name of ['"Łódź (1).pdf"', 'Łódź (1).pdf']) {
      expect(headerValue('content-disposition', `attachment; filename=${name}; size=1`)).to.equal(
        `attachment; filename="__d_ (1).pdf"; filename*=UTF-8''%C5%81%C3%B3d%C5%BA%20%281%29.pdf; size=1`,
      );
    }
    expect(headerValue('content-disposition', 'inline; filename=a.pdf')).to.equal('inline; filename=a.pdf');
  });

  it('is percent-encoded if HTTP cannot carry it', () => {
    expect(headerValue('location', '/Łó')).to.equal('/%C5%81%C3%B3');
    expect(headerValue('set-cookie', 'a=b\r\nc: d')).to.equal('a=b%0D%0Ac: d');
  });
});
