import { expect } from 'chai';
import {
  FlotillaError,
  isPermanentRejection,
  REASONS,
  RPC_CODES,
  RPC_REASONS,
  RpcError,
  type RpcReason,
  SETUP_REASONS,
  type SetupReason,
} from '../../../../src/base/index.js';

type Row = (typeof REASONS)[RpcReason];

const rpcReasons = Object.keys(RPC_REASONS) as RpcReason[];

/** Names, so that a failure says which rows are wrong. */
function reasonsWhere(test: (row: Row) => boolean): RpcReason[] {
  return rpcReasons.filter((reason) => test(REASONS[reason]));
}

describe('base: error tables', () => {
  it('list the sixteen gRPC codes at their number minus one', () => {
    // google/rpc/code.proto; OK is 0.
    const numbers = { CANCELLED: 1, DEADLINE_EXCEEDED: 4, RESOURCE_EXHAUSTED: 8, UNAVAILABLE: 14, UNAUTHENTICATED: 16 };
    expect(RPC_CODES).to.have.length(16);
    expect(new Set(RPC_CODES).size).to.equal(16);
    for (const [code, number] of Object.entries(numbers)) expect(RPC_CODES[number - 1]).to.equal(code);
  });

  it('give every reason a known code, a meaning and a remedy of one line', () => {
    for (const [reason, row] of Object.entries(REASONS)) {
      expect(reason).to.match(/^[A-Z][A-Z_]*$/);
      expect(RPC_CODES, reason).to.include(row.code);
      for (const text of [row.meaning, row.remedy]) expect(text, reason).to.match(/^[^\n]{10,}[^.\n]$/);
    }
  });

  it('do not use a reason both for calls and for setup', () => {
    for (const reason of Object.keys(SETUP_REASONS)) expect(rpcReasons).to.not.include(reason);
    expect(Object.keys(REASONS)).to.have.length(rpcReasons.length + Object.keys(SETUP_REASONS).length);
  });

  it('mark nothing UNAVAILABLE that a retry could not help', () => {
    expect(reasonsWhere((row) => row.code === 'UNAVAILABLE' && !row.retryable)).to.deep.equal([]);
  });

  it('never set maybeExecuted for a request that reached no handler', () => {
    const isBefore = ({ arrived }: Row) => arrived === 'no' || arrived === 'atNode';
    expect(reasonsWhere((row) => isBefore(row) && row.maybeExecuted)).to.deep.equal([]);
  });

  it('mark every transient error as retryable', () => {
    expect(reasonsWhere((row) => row.passing === 'yes' && !row.retryable)).to.deep.equal([]);
  });

  it('mark a non-transient error as retryable only if an intervention can make the same request succeed', () => {
    // An operator adds the member, or frees space on the disk.
    const isAwaiting = (row: Row) => row.retryable && row.passing === 'no';
    expect(reasonsWhere(isAwaiting)).to.deep.equal(['MEMBER_UNKNOWN', 'DISK_FULL']);
  });

  it('blame the peer for nothing that it rejected before a handler ran', () => {
    // A caller that requests something nonexistent or too large must not get a healthy node ejected.
    expect(reasonsWhere((row) => row.arrived === 'atNode' && row.againstPeer)).to.deep.equal([]);
  });

  it('treat setup errors as permanent', () => {
    for (const reason of Object.keys(SETUP_REASONS) as SetupReason[]) {
      const { code, retryable, maybeExecuted, arrived, passing } = REASONS[reason];
      const expected = { code: 'FAILED_PRECONDITION', retryable: false, maybeExecuted: false };
      expect({ code, retryable, maybeExecuted, arrived, passing }, reason).to.deep.equal({
        ...expected,
        arrived: 'no',
        passing: 'no',
      });
    }
  });
});

describe('base: RpcError', () => {
  it('takes code and flags from the reason’s row', () => {
    for (const reason of rpcReasons) {
      const error = RpcError.of(reason, 'text');
      const { code, retryable, maybeExecuted } = REASONS[reason];
      expect(error).to.include({ reason, code, retryable, maybeExecuted, message: 'text', name: 'RpcError' });
    }
  });

  it('lets an individual error override its row', () => {
    const error = RpcError.of('OVERLOADED', 'busy', { retryable: false, retryAfterMs: 20, details: { queue: 3 } });
    expect(error).to.deep.include({ retryable: false, maybeExecuted: false, retryAfterMs: 20, details: { queue: 3 } });
  });

  it('changes only maybeExecuted when the call may have been executed after all', () => {
    const error = RpcError.of('NOT_CONNECTED', 'away', { details: 7, retryAfterMs: 20 });
    const { code, reason, retryable } = error;
    const executed = error.asMaybeExecuted();
    const same = { code, reason, retryable, message: 'away', details: 7, retryAfterMs: 20 };
    expect(executed).to.include({ ...same, maybeExecuted: true, cause: error });
    expect(executed.asMaybeExecuted()).to.equal(executed);
  });

  it('has the reason APPLICATION when a handler creates it with only a code', () => {
    const error = new RpcError('NOT_FOUND', 'no such user');
    expect(error).to.include({ code: 'NOT_FOUND', reason: 'APPLICATION', retryable: false, maybeExecuted: true });
    expect(error).to.not.have.property('cause');
  });

  it('wraps any thrown value, and returns an RpcError unchanged', () => {
    const original = RpcError.of('DEADLINE', 'late');
    expect(RpcError.from(original)).to.equal(original);
    const plain = new Error('boom');
    expect(RpcError.from(plain)).to.include({ code: 'UNKNOWN', message: 'boom', cause: plain });
    const setup = new FlotillaError('FILTER_INVALID', 'no such filter');
    expect(RpcError.from(setup)).to.include({
      reason: 'INPUT_INVALID',
      message: 'no such filter',
      maybeExecuted: false,
    });
    expect(RpcError.from('text')).to.include({ code: 'UNKNOWN', message: 'text' });
    expect(RpcError.from(undefined)).to.include({ code: 'UNKNOWN', message: 'undefined' });
    const aborted = new AbortController();
    aborted.abort();
    expect(RpcError.from(aborted.signal.reason)).to.include({ code: 'CANCELLED', reason: 'CANCELLED_BY_CALLER' });
  });
});

describe('base: a rejection by the peer', () => {
  it('is a permanent error, unless the peer reports that a retry may help', () => {
    for (const reason of ['UNAUTHENTICATED', 'FORBIDDEN', 'CLUSTER_MISMATCH', 'METHOD_UNKNOWN'] as const) {
      expect(isPermanentRejection(RpcError.of(reason, 'no')), reason).to.equal(true);
    }
    for (const reason of ['CONNECT_FAILED', 'HANDLER_FAILED', 'GROUP_UNKNOWN', 'DISK_FULL', 'CLOSED'] as const) {
      expect(isPermanentRejection(RpcError.of(reason, 'no')), reason).to.equal(false);
    }
    expect(isPermanentRejection(RpcError.of('FORBIDDEN', 'not yet', { retryable: true }))).to.equal(false);
  });
});

describe('base: FlotillaError', () => {
  it('carries a code of the table and its cause', () => {
    const cause = new Error('EADDRINUSE');
    const error = new FlotillaError('ADDRESS_IN_USE', 'port 7401 is taken', { cause });
    expect(error).to.include({ code: 'ADDRESS_IN_USE', name: 'FlotillaError', cause });
    expect(error).to.be.instanceOf(Error);
  });
});
