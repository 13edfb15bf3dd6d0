import { expect } from 'chai';
import { parseTransportOptions } from '../../../src/config/index.js';

describe('the variables for the transport', () => {
  const { env } = process;
  afterEach(() => {
    process.env = env;
  });

  it('apply where the option is not set', () => {
    process.env = { FLOTILLA_ENGINE: 'addon', FLOTILLA_PROTOCOL: 'tcp' };
    expect(parseTransportOptions({ protocol: 'quic' })).to.include({ engine: 'addon', protocol: 'quic' });
    process.env = { FLOTILLA_ENGINE: '' };
    expect(parseTransportOptions()).to.include({ engine: 'auto', protocol: 'auto' });
  });

  it('are rejected by name when their value is unknown', () => {
    process.env = { FLOTILLA_PROTOCOL: 'udp' };
    expect(() => parseTransportOptions()).to.throw('FLOTILLA_PROTOCOL is "udp"; allowed: auto, quic, tcp');
  });
});
