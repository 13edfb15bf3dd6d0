import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { KeyedSemaphore, Quota } from '../../base/index.js';
import { createThread } from '../../system/index.js';
import { CANCELLED, TOO_MANY } from '../grpc/status.js';

/** A caller that waits for a hash. */
export interface HashRequester {
  /** Requesters with different names are served round-robin. */
  readonly name: string;
  readonly signal: AbortSignal;
}

/**
 * Hashes and verifies passwords off the event loop, one at a time: each takes a thread of the pool that also writes the log, and
 * 32 MiB. New hashes are scrypt. bcrypt hashes come from etcd.
 */
export class Passwords {
  private readonly waiting = new Quota(WAITING_MAX);
  private readonly requesters = new KeyedSemaphore();
  private readonly all = new KeyedSemaphore();

  /** @throws GrpcError when the queue is full, or the requester has cancelled */
  hash(password: string, requester: HashRequester): Promise<string> {
    return this.queued(requester, async () => {
      const salt = randomBytes(SALT_BYTES);
      return `${SCRYPT}${salt.toString('base64url')}$${(await derive(password, salt)).toString('base64url')}`;
    });
  }

  /** Takes the usual time even for a hash that nothing matches, so that timing does not reveal which users exist. @throws as `hash` */
  matches(password: string, hash: string, requester: HashRequester): Promise<boolean> {
    return this.queued(requester, async () => {
      if (isBcryptHash(hash)) return await matchesBcrypt(password, hash);
      const [salt = '', text = ''] = hash.startsWith(SCRYPT) ? hash.slice(SCRYPT.length).split('$') : [];
      const [expected, derived] = [
        Buffer.from(text, 'base64url'),
        await derive(password, Buffer.from(salt, 'base64url')),
      ];
      return expected.length === derived.length && timingSafeEqual(expected, derived);
    });
  }

  private async queued<Result>({ name, signal }: HashRequester, work: () => Promise<Result>): Promise<Result> {
    if (!this.waiting.take(name)) throw TOO_MANY;
    try {
      return await this.requesters.run(name, () =>
        this.all.run('', () => (signal.aborted ? Promise.reject(CANCELLED) : work())),
      );
    } finally {
      this.waiting.give(name);
    }
  }
}

/** With a cost above 16, one attempt would block all others for more than 10 s. etcd's default is 10. */
export function isBcryptHash(hash: string): boolean {
  return /^\$2[aby]\$(?:0[4-9]|1[0-6])\$[./A-Za-z0-9]{53}$/.test(hash);
}

function derive(password: string, salt: Buffer): Promise<Buffer> {
  return new Promise((resolve, reject) =>
    scrypt(password, salt, KEY_BYTES, COST, (error, key) => (error === null ? resolve(key) : reject(error))),
  );
}

/** The library is JavaScript, and would block the event loop. A thread for each attempt is enough, because success replaces the hash. */
async function matchesBcrypt(password: string, hash: string): Promise<boolean> {
  const library = createRequire(import.meta.url).resolve('bcryptjs');
  const thread = createThread(BCRYPT_THREAD, { eval: true, workerData: { library, password, hash } });
  const [matches] = await once(thread, 'message');
  return matches === true;
}

/** It is valid as a script and as a module, because `--input-type` of the process applies to it. */
const BCRYPT_THREAD = `Promise.all([import('node:worker_threads'), import('node:module')]).then(([threads, { createRequire }]) => {
  const { library, password, hash } = threads.workerData;
  threads.parentPort.postMessage(createRequire(library)(library).compareSync(password, hash));
});`;
const COST = { N: 2 ** 15, r: 8, p: 1, maxmem: 64 * 1024 * 1024 };
/** Names the parameters, so that a later release can choose others. */
const SCRYPT = '$scrypt$ln=15,r=8,p=1$';
const SALT_BYTES = 16;
const KEY_BYTES = 32;
const WAITING_MAX = 256;
