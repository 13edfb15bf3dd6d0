import { expect } from 'chai';
import { RpcError, silentLogger } from '../../../src/base/index.js';
import { createGateway, userOf } from '../../../src/http/index.js';
import { defineService, type Headers, unary } from '../../../src/rpc/index.js';

const Account = defineService('account', { read: unary<null, null>() });

/** Returns the status of a request that claims to be Bob's, and the users for whom a worker was called. */
async function serve(authenticate: (() => unknown) | undefined): Promise<[number, unknown[]]> {
  const users: unknown[] = [];
  const client = {
    unary: async (_method: unknown, _input: unknown, options: { headers: Headers }) => {
      users.push(userOf(options));
      return null;
    },
  };
  const gateway = createGateway(client as never, { services: [Account], authenticate, logger: silentLogger } as never);
  const headers = { 'content-type': 'application/json', 'flotilla-user': 'bob' };
  const response = await gateway(
    new Request('http://localhost/account/read', { method: 'POST', headers, body: 'null' }),
  );
  await response.text();
  return [response.status, users];
}

describe("the gateway's authentication", () => {
  it("calls as the user that `authenticate` returns, never as the one in the request's header", async () => {
    expect(await serve(async () => 'ann')).to.eql([200, ['ann']]);
    expect(await serve(undefined)).to.eql([200, [undefined]]);
  });

  for (const [user, status] of [
    [undefined, 401],
    [null, 401],
    [false, 401],
    ['', 401],
    [true, 500],
    [7, 500],
    [{ id: 'ann' }, 500],
  ] as const) {
    it(`calls no worker if \`authenticate\` returns ${JSON.stringify(user)}`, async () => {
      expect(await serve(async () => user)).to.eql([status, []]);
    });
  }

  for (const [error, status] of [
    [RpcError.of('UNAUTHENTICATED', 'no session'), 401],
    [new RpcError('PERMISSION_DENIED', 'suspended'), 403],
    [new Error('no database'), 500],
  ] as const) {
    it(`calls no worker if \`authenticate\` throws "${error.message}"`, async () => {
      expect(await serve(() => Promise.reject(error))).to.eql([status, []]);
    });
  }
});
