import { OWN_PREFIX } from '../../base/index.js';
import { COMMAND_CODES } from '../protocol/command-codec.js';
import { decodeRequest } from '../protocol/command-decoder.js';
import { isSingleKey } from '../protocol/key-value.js';

/**
 * Whether a request is the read with which the holder of a lock, a leadership or a schedule confirms its key at each
 * renewal. A follower leaves it to the leader, because its own state may be behind large values.
 */
export function isClaimRead(request: Uint8Array): boolean {
  // After the version, a user's request without a session has no flags.
  if (request[1] !== 0 || COMMAND_CODES[request[2] ?? -1] !== 'range') return false;
  try {
    const { command } = decodeRequest(request);
    if (command.type !== 'range' || !command.keysOnly) return false;
    return isSingleKey(command.range) && command.range.from.startsWith(OWN_PREFIX);
  } catch {
    return false;
  }
}
