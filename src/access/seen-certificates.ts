import { Listeners, type PeerIdentity } from '../base/index.js';

type Certificate = Pick<PeerIdentity, 'fingerprint' | 'keyFingerprint' | 'relatedFingerprints'>;

/** The certificates that a director has verified most recently. They show which fingerprints belong to one key. */
export class SeenCertificates {
  readonly onAdded = new Listeners<[Certificate]>();
  private readonly byFingerprint = new Map<string, Certificate>();

  get all(): Iterable<Certificate> {
    return this.byFingerprint.values();
  }

  /** Copies the fingerprints, because an identity keeps its whole certificate chain in memory. */
  add({ fingerprint, keyFingerprint, relatedFingerprints }: Certificate): void {
    const certificate = { fingerprint, keyFingerprint, relatedFingerprints };
    const { byFingerprint } = this;
    byFingerprint.delete(fingerprint);
    byFingerprint.set(fingerprint, certificate);
    if (byFingerprint.size > CERTIFICATES_MAX) byFingerprint.delete(byFingerprint.keys().next().value as string);
    this.onAdded.emit(certificate);
  }
}

const CERTIFICATES_MAX = 16_384;
