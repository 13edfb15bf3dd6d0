import { expect } from 'chai';
import { JobGuard } from '../../../src/jobs/broker/job-guard.js';
import { CallingPeer } from '../../../src/rpc/index.js';
import { testIdentity } from '../../../src/testing/index.js';

const CHILD = { submitter: ['worker', 'w1'], permissions: [] };
const OF_A = ['call:a.run', 'a'];
const OF_B = ['call:b.run', 'b'];

/** A parent whose root is a job of the method `NAME.run` that has checked the permission `NAME`. */
function parent(name: string, isOpen: boolean) {
  return { isOpen, root: { protection: { method: `${name}.run`, submitter: ['client', name], permissions: [name] } } };
}

interface Sharing {
  /** Whether the second parent still waits for the child. */
  readonly isOpen?: boolean;
  /** Whether it has not shown that it knows the child's input. */
  readonly isBlind?: boolean;
}

/** What a client lacks to read and to change a child that the ended parent `a` has submitted, and that `b` shares. */
function missingFor(permissions: string[], { isOpen = true, isBlind = false }: Sharing): unknown[] {
  const parents = [parent('a', false), parent('b', isOpen)];
  const queue = { permissions: { missingForChange: () => undefined } };
  const job = { queue, asChild: { protector: parents[0], parents } };
  const guard = new JobGuard({ families: { isSharedWith: () => false, isSharedBlindly: () => isBlind } } as never);
  const policy = { version: 0, may: (_peer: unknown, permission: string) => permissions.includes(permission) };
  const request = [job as never, CHILD as never, new CallingPeer(testIdentity('client', 'c1'), policy)] as const;
  return [guard.missingToRead(...request), guard.missingToChange(...request)];
}

describe('a child job that two families share', () => {
  const cases: [string, string[], Sharing, [toRead: string | undefined, toChange: string | undefined]][] = [
    ['can be read and changed with the permissions of both', [...OF_A, ...OF_B], {}, [undefined, undefined]],
    ['can be read and changed by an administrator', ['administer'], {}, [undefined, undefined]],
    ['cannot be changed for one while the other waits for it', OF_A, {}, [undefined, 'call:b.run']],
    ["needs the permissions that the other's root has checked", [...OF_A, 'call:b.run'], {}, [undefined, 'b']],
    ['can be changed for its own family once the other has ended', OF_A, { isOpen: false }, [undefined, undefined]],
    ['can be read for the other family, but not changed', OF_B, {}, [undefined, 'call:a.run']],
    ['cannot be read for a family that does not know its input', OF_B, { isBlind: true }, ['call:a.run', 'call:a.run']],
    ['can be read for its own family in any case', OF_A, { isBlind: true }, [undefined, 'call:b.run']],
    ["is hidden from a client that may call neither root's method", ['a', 'b'], {}, ['call:b.run', 'call:a.run']],
  ];
  for (const [name, permissions, sharing, missing] of cases) {
    it(name, () => {
      expect(missingFor(permissions, sharing)).to.eql(missing);
    });
  }
});
