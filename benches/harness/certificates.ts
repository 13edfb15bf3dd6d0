import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DevelopmentCa } from '../../src/certs/index.js';
import type { TlsMaterial } from '../systems/types.js';

/** Issues the certificates for one benchmark run. They are never written to disk. */
export class BenchCertificates {
  private readonly ca = DevelopmentCa.ephemeral(60);

  /** @param hosts further hosts besides loopback */
  async issue(role: 'director' | 'worker' | 'client', id: string, hosts: readonly string[] = []): Promise<TlsMaterial> {
    const ca = await this.ca;
    const { certPem, keyPem } = await ca.issue({ role, id, hosts: ['localhost', '127.0.0.1', ...hosts] });
    return { ca: ca.certPem, cert: certPem, key: keyPem };
  }
}

/** Issues certificates that are also in a temporary folder, for programs that read them from files. */
export class CertificateFiles {
  private readonly certificates = new BenchCertificates();
  private readonly folder = mkdtempSync(join(tmpdir(), 'flotilla-bench-'));

  /** Resolves to the PEM texts and the paths of their files. */
  async issue(
    role: 'director' | 'worker' | 'client',
    id: string,
    hosts: readonly string[] = [],
  ): Promise<{ tls: TlsMaterial; files: TlsMaterial }> {
    const tls = await this.certificates.issue(role, id, hosts);
    const folder = mkdtempSync(join(this.folder, `${id}-`));
    const write = (part: keyof TlsMaterial): string => {
      const file = join(folder, `${part}.pem`);
      writeFileSync(file, tls[part], { mode: 0o600 });
      return file;
    };
    return { tls, files: { ca: write('ca'), cert: write('cert'), key: write('key') } };
  }

  remove(): void {
    rmSync(this.folder, { recursive: true });
  }
}
