import { expect } from 'chai';
import { LIMITS, nodeId, type RpcError } from '../../../../src/base/index.js';
import { CertificateShares } from '../../../../src/registry/server/certificate-share.js';

const PEER = { role: 'worker', id: nodeId('thumbs') } as const;
const METHOD = { name: 'a.b', kind: 'unary', idempotent: true } as const;

describe('workers that share a certificate', () => {
  const worker = (id: string, methods = 0) => ({ id: nodeId(id), tags: {}, methods: Array(methods).fill(METHOD) });
  const limitOf = (id: string, registered: readonly ReturnType<typeof worker>[], methods = 0): string => {
    const shares = new CertificateShares();
    for (const each of registered) shares.add(each);
    const replaced = registered.find((each) => each.id === id);
    try {
      shares.check(PEER, worker(id, methods), replaced);
      return 'none';
    } catch (error) {
      const { reason, message } = error as RpcError;
      expect(reason).to.equal('OVERLOADED');
      return /\((\w+)\)/.exec(message)?.[1] ?? message;
    }
  };

  it('cannot use up the registrations of all others', () => {
    const all = Array.from({ length: LIMITS.sharedCertificateWorkersMax }, (_, at) => worker(`thumbs-${at}`));
    expect(limitOf('thumbs-new', all)).to.equal('sharedCertificateWorkersMax');
    expect(limitOf('thumbs-7', all), 'one that registers again').to.equal('none');
    expect(limitOf('thumbs', all), 'the one that the certificate names').to.equal('none');
    expect(limitOf('thumbs-new', all.slice(1))).to.equal('none');
  });

  it('get back the share of a worker that has left', () => {
    const shares = new CertificateShares();
    const large = worker('thumbs-eu-1', LIMITS.sharedCertificateMethodsMax);
    const check = (id: string) => () => shares.check({ id: nodeId(id) }, worker(`${id}-2`, 1), undefined);
    shares.add(worker('thumbs-eu-0'));
    shares.add(large);
    expect(check('thumbs')).to.throw('is limited to');
    expect(check('thumbs-eu')).to.throw('is limited to');
    expect(check('thumbs-e')).not.to.throw();
    shares.delete(large);
    expect(check('thumbs')).not.to.throw();
  });

  it('cannot have tens of megabytes in long names', () => {
    const methods = Array(1_024).fill({ ...METHOD, name: '字'.repeat(250) });
    const long = Array.from({ length: 21 }, (_, at) => ({ ...worker(`thumbs-${at}`), methods }));
    expect([limitOf('thumbs-new', long.slice(1)), limitOf('thumbs-new', long)]).to.deep.equal([
      'none',
      'sharedCertificateBytesMax',
    ]);
  });

  it('cannot fill the memory of all nodes with large records', () => {
    const long = Array.from({ length: 195 }, (_, at) => worker(`thumbs-${at}`, 1_024));
    const others = [...long, ...Array.from({ length: 195 }, (_, at) => worker(`other-${at}`, 1_024))];
    expect(limitOf('thumbs-new', others, 300)).to.equal('none');
    expect(limitOf('thumbs-new', others, 1_024)).to.equal('sharedCertificateMethodsMax');
  });
});
