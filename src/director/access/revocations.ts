import type { AccessControl, DeniedCertificate } from '../../access/index.js';
import { type Logger, messageOf } from '../../base/index.js';
import { allFingerprints, type Fingerprints, isListed } from '../../certs/index.js';
import type { TicketKeys } from '../keys/ticket-keys.js';
import type { AccessRecords } from './records.js';

export interface RevocationsDependencies {
  readonly records: Pick<AccessRecords, 'deniedCertificates' | 'sync' | 'amendDenial' | 'readmit'> & {
    readonly control: Pick<AccessControl, 'seen' | 'onChange' | 'isDenied'>;
  };
  /** Calls `deny`, unless the cluster would lose its majority without the director whose certificate has one of these fingerprints. */
  readonly guardDenial: (revoked: ReadonlySet<string>, timeoutMs: number, deny: () => Promise<void>) => Promise<void>;
  readonly ticketKeys: Pick<TicketKeys, 'rotate'>;
  readonly logger: Logger;
}

/**
 * Makes each entry of the deny list cover a key. An entry may begin as a bare fingerprint, and a stored job names only the certificate
 * that submitted it. So every director adds to an entry the key, and the other certificates of that key, as soon as it has seen them.
 */
export class Revocations {
  private readonly deps: RevocationsDependencies;
  /** The entries that are being amended. */
  private readonly amending = new Set<DeniedCertificate>();

  constructor(deps: RevocationsDependencies) {
    const { control } = deps.records;
    this.deps = deps;
    control.onChange(() => this.amendFrom(control.seen.all));
    control.seen.onAdded.add((certificate) => this.amendFrom([certificate]));
  }

  /** The entry for a request, with all that this director and an earlier entry know about its key. */
  entryFor(request: DeniedCertificate): DeniedCertificate {
    const { deniedCertificates, control } = this.deps.records;
    const known = [...deniedCertificates, ...control.seen.all];
    // The first pass may find the key only after it has passed other certificates of that key.
    return completed(completed(request, known), known);
  }

  /** Removes all entries for the key of a certificate, because any of them would revoke it again. */
  async readmit(certificate: Fingerprints): Promise<void> {
    const { records } = this.deps;
    await records.sync();
    const names = new Set(allFingerprints(this.entryFor({ ...certificate, note: '' })));
    const entries = records.deniedCertificates.filter((entry) => isListed(entry, names));
    for (const { fingerprint } of entries) await records.readmit(fingerprint);
  }

  private amendFrom(certificates: Iterable<Fingerprints>): void {
    const { records } = this.deps;
    const revoked = [...certificates].filter((each) =>
      allFingerprints(each).some((name) => records.control.isDenied(name)),
    );
    if (revoked.length === 0) return;
    for (const entry of records.deniedCertificates) {
      const amended = completed(entry, revoked);
      if (allFingerprints(amended).length > allFingerprints(entry).length) void this.amend(entry, amended);
    }
  }

  /** After a failure, the next handshake of such a certificate tries again. */
  private async amend(entry: DeniedCertificate, amended: DeniedCertificate): Promise<void> {
    const { records, guardDenial, ticketKeys, logger } = this.deps;
    if (this.amending.has(entry)) return;
    this.amending.add(entry);
    try {
      // A change is announced while its log entry is being applied, which is no time to propose another.
      await Promise.resolve();
      await guardDenial(new Set(allFingerprints(amended)), CHECK_TIMEOUT_MS, () => records.amendDenial(entry, amended));
      // Until now, a node with another certificate of the key has received the ticket keys.
      if (entry.keyFingerprint === undefined) await ticketKeys.rotate();
    } catch (thrown) {
      const fields = { fingerprint: entry.fingerprint, error: messageOf(thrown) };
      logger.warn(fields, 'a revocation does not cover all certificates of its key yet');
    } finally {
      this.amending.delete(entry);
    }
  }
}

/** Adds the fingerprints of those `certificates` that have the key of `entry`. */
function completed(entry: DeniedCertificate, certificates: readonly Fingerprints[]): DeniedCertificate {
  const { fingerprint, note } = entry;
  const names = new Set(allFingerprints(entry));
  let { keyFingerprint } = entry;
  for (const certificate of certificates) {
    if (certificate.keyFingerprint === undefined || !isListed(certificate, names)) continue;
    keyFingerprint ??= certificate.keyFingerprint;
    if (certificate.keyFingerprint === keyFingerprint) for (const name of allFingerprints(certificate)) names.add(name);
  }
  if (keyFingerprint === undefined) return entry;
  const related = [...names].filter((name) => name !== fingerprint && name !== keyFingerprint);
  return { fingerprint, note, keyFingerprint, relatedFingerprints: related.slice(0, RELATED_MAX) };
}

export const CHECK_TIMEOUT_MS = 10_000;
/** A CA may renew a revoked key for ever. The key's own fingerprint rejects the certificates beyond this number. */
const RELATED_MAX = 32;
