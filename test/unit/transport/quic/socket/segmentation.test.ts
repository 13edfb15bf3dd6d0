import { expect } from 'chai';
import { Segmentation } from '../../../../../src/transport/quic/socket/segmentation.js';

describe('Segmentation', () => {
  function afterError(code: string) {
    const time = { nowMs: 0 };
    const segmentation = new Segmentation({ setSegmentBytes: () => true }, () => time.nowMs);
    segmentation.setSegmentSize(1_350);
    const onSent = segmentation.watch('10.0.0.1');
    segmentation.watch('10.0.0.2')(null);
    onSent(Object.assign(new Error(code), { code }));
    return { segmentation, time };
  }

  it('is disabled only for the host whose path rejects it, also for its small datagrams', () => {
    const { segmentation } = afterError('EIO');
    expect([segmentation.cuts('10.0.0.1', 1_350), segmentation.fitsOneDatagram(100, '10.0.0.1')]).to.eql([
      false,
      false,
    ]);
    expect([segmentation.cuts('10.0.0.2', 1_350), segmentation.fitsOneDatagram(100, '10.0.0.2')]).to.eql([true, true]);
  });

  it('is tried with smaller datagrams, and again after ten minutes', () => {
    const { segmentation, time } = afterError('EMSGSIZE');
    expect([segmentation.cuts('10.0.0.1', 1_252), segmentation.cuts('10.0.0.1', 1_350)]).to.eql([true, false]);
    time.nowMs = 600_000;
    expect(segmentation.cuts('10.0.0.1', 1_350)).to.equal(true);
  });

  it('stays on after an error that has another cause', () => {
    expect(afterError('ENETUNREACH').segmentation.cuts('10.0.0.1', 1_350)).to.equal(true);
  });
});
