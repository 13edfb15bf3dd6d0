import { expect } from 'chai';
import * as fc from 'fast-check';
import {
  certifies,
  FlotillaError,
  identityUri,
  NODE_ROLES,
  nodeId,
  nodeRole,
  organizationsIn,
  parseIdentityUri,
  serverNameOf,
} from '../../../src/base/index.js';

const idText = fc.stringMatching(/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/);

describe('base: identities', () => {
  it('takes node ids of 1-64 letters, digits, dots, underscores and dashes', async () => {
    await fc.assert(fc.property(idText, (text) => nodeId(text) === text));
    expect(nodeId('x'.repeat(64))).to.have.length(64);
  });

  it('lets only workers add a suffix to the id of their certificate', () => {
    const held = (role: 'worker' | 'client' | 'director') => ({ role, id: nodeId('thumbs') });
    for (const id of ['thumbs', 'thumbs-1', 'thumbs-7d9f-x2']) expect(certifies(held('worker'), id), id).to.equal(true);
    for (const id of ['thumbs1', 'thumb', 'x-thumbs', '']) expect(certifies(held('worker'), id), id).to.equal(false);
    for (const role of ['client', 'director'] as const) {
      expect([certifies(held(role), 'thumbs'), certifies(held(role), 'thumbs-1')]).to.deep.equal([true, false]);
    }
  });

  it('rejects other node ids and unknown roles with ID_INVALID', () => {
    for (const text of ['', '.a', '-a', '_a', 'a b', 'a/b', 'ä', 'x'.repeat(65), 'a\n']) {
      expect(() => nodeId(text), JSON.stringify(text))
        .to.throw(FlotillaError)
        .with.property('code', 'ID_INVALID');
    }
    expect(() => nodeRole('boss')).to.throw(FlotillaError, /"boss" is not one of director, worker, client/);
    for (const role of NODE_ROLES) expect(nodeRole(role)).to.equal(role);
  });

  it('reads the identity URIs it writes', async () => {
    await fc.assert(
      fc.property(fc.constantFrom(...NODE_ROLES), idText, (role, id) => {
        expect(parseIdentityUri(identityUri(role, nodeId(id)))).to.deep.equal({ role, id });
      }),
    );
    expect(identityUri('worker', nodeId('w1'))).to.equal('flotilla://worker/w1');
  });

  it('accepts only exact identity URIs', async () => {
    const bad = [
      '',
      'flotilla://worker/',
      'flotilla://worker',
      'flotilla://boss/w1',
      'flotilla://WORKER/w1',
      'flotilla://worker/w1/x',
      'flotilla://worker/w1?x',
      'http://worker/w1',
      ' flotilla://worker/w1',
      'flotilla://worker/w1\n',
    ];
    for (const uri of bad) expect(parseIdentityUri(uri), JSON.stringify(uri)).to.equal(undefined);
    await fc.assert(fc.property(fc.webUrl(), (uri) => parseIdentityUri(uri) === undefined));
  });

  it('gives every role a distinct server name', () => {
    expect(new Set(NODE_ROLES.map(serverNameOf)).size).to.equal(NODE_ROLES.length);
    expect(serverNameOf('director')).to.equal('director.flotilla.internal');
  });

  it('reads the organizations of a subject, which may be empty', () => {
    expect(organizationsIn(undefined)).to.deep.equal([]);
    expect(organizationsIn('CN=O=shop')).to.deep.equal([]);
    expect(organizationsIn('C=DE\nO=Zürich\\ \nO=\\ #b\\, c \\+ d\\0AO=e + CN=anna')).to.deep.equal([
      'Zürich ',
      ' #b, c + d\nO=e',
    ]);
  });
});
