import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import type { DeniedCertificate } from '../../access/index.js';
import type { ClusterAdmin } from '../../admin/index.js';
import { FlotillaError, RpcError } from '../../base/index.js';
import {
  addToDenyList,
  type CertificateInfo,
  certificatesIn,
  denyFileOf,
  type Fingerprints,
  formatInitializedFile,
  type InitCertificatesOptions,
  initCertificates,
  isListed,
  readCertificate,
  removeFromDenyList,
  resolveFingerprint,
  revokedIn,
} from '../../certs/index.js';
import { ADMIN_TIMEOUT, withAdmin } from '../connect-client.js';
import { EXIT_OK, type Finish } from '../failure.js';
import { duration, hostList, wholeNumber } from '../input/flags.js';
import {
  addCerts,
  addConnect,
  addJson,
  type CommonFlags,
  type ConnectFlags,
  type JsonFlags,
} from '../input/shared-options.js';
import { formatTable } from '../output/format.js';
import { print, printJson } from '../output/print.js';
import { writeAtomically } from '../output/write-file.js';

interface InitFlags extends CommonFlags, JsonFlags, Omit<InitCertificatesOptions, 'dir'> {
  readonly dir?: string;
}

interface DenyFlags extends ConnectFlags {
  readonly note?: string;
  readonly undo: boolean;
  readonly local: boolean;
}

export function addCertificates(program: Command, finish: Finish): void {
  const certs = program
    .command('certs')
    .description('Create, list and revoke certificates. `certs --help` shows how to issue them with OpenSSL.')
    .helpCommand(false)
    .addHelpText('after', OWN_AUTHORITY_HELP);
  addInit(certs, finish);
  addJson(addCerts(certs.command('show').argument('[FILE...]', 'certificate files (default: all in the directory)')))
    .description('List certificates with their holder, expiry date, state and fingerprint.')
    .action((files: string[], flags: CommonFlags & JsonFlags) => finish(show(files, flags)));
  addConnect(certs.command('deny').argument('<WHO>', 'a node id, a certificate file or a SHA-256 fingerprint'))
    .description(
      'Revoke a certificate and its key on all nodes of the cluster, and in the deny list of the --certs directory.',
    )
    .option('--note <TEXT>', 'comment for the entry in the deny list (default: WHO)')
    .option('--undo', 'accept the key and its certificates again', false)
    .option('--local', 'change only the file in the --certs directory, for nodes that use it; needs no cluster', false)
    .action((who: string, flags: DenyFlags) => finish(deny(who, flags)));
  addConnect(certs.command('denied'))
    .description('List the certificates that are revoked in the whole cluster.')
    .action((flags: ConnectFlags) => finish(denied(flags)));
}

function addInit(certs: Command, finish: Finish): void {
  addJson(addCerts(certs.command('init')))
    .description('Create a development authority and node certificates. Existing files are kept.')
    .option('--dir <DIR>', 'the same as --certs')
    .option(
      '--hosts <HOST,...>',
      'host names and IP addresses that the certificates are valid for (default: localhost,127.0.0.1,::1)',
      hostList,
    )
    .option('--directors <N>', 'number of director certificates: d1, d2, ...', wholeNumber(0, 1_000), 5)
    .option('--workers <N>', 'number of worker certificates: w1, w2, ...', wholeNumber(0, 1_000), 8)
    .option(
      '--clients <N>',
      'number of client certificates: client, client2, ..., in addition to operator; 0 for neither',
      wholeNumber(0, 1_000),
      1,
    )
    .option('--days <N>', 'validity of node certificates in days', duration('days', 0.00001, 3_650), 365)
    .option(
      '--renew',
      'renew all certificates in the directory that expire within 30 days, and apply --hosts; keys are kept',
      false,
    )
    .option('--force', 'replace everything, including the authority: nodes with old certificates are rejected', false)
    .action((flags: InitFlags) => finish(init(flags)));
}

async function init(flags: InitFlags): Promise<number> {
  const files = await initCertificates({ ...flags, dir: flags.dir ?? flags.certs });
  if (flags.json) printJson(files);
  else for (const file of files) print(formatInitializedFile(file));
  return EXIT_OK;
}

async function show(files: readonly string[], { certs, json }: CommonFlags & JsonFlags): Promise<number> {
  const denied = revokedIn(certs);
  const rows = (files.length === 0 ? certificatesIn(certs) : files).map((file) => {
    const info = readCertificate(file);
    return { file, ...info, denied: isListed(info, denied) };
  });
  if (json) printJson(rows);
  else {
    print(
      formatTable(
        [
          { title: 'FILE', value: (row) => row.file },
          { title: 'HOLDER', value: holderOf },
          { title: 'UNTIL', value: (row) => new Date(row.notAfterMs).toISOString().slice(0, 10) },
          { title: 'STATE', value: stateOf },
          { title: 'FINGERPRINT', value: (row) => row.fingerprint },
        ],
        rows,
      ),
    );
  }
  return EXIT_OK;
}

async function denied(flags: ConnectFlags): Promise<number> {
  const certificates = await withAdmin(flags, (admin) => admin.deniedCertificates(ADMIN_TIMEOUT));
  if (flags.json) printJson(certificates);
  else {
    const columns = [
      { title: 'FINGERPRINT', value: ({ fingerprint }: DeniedCertificate) => fingerprint },
      {
        title: 'KEY',
        value: ({ keyFingerprint }: DeniedCertificate) => keyFingerprint?.slice(0, 16) ?? 'not seen yet',
      },
      { title: 'NOTE', value: ({ note }: DeniedCertificate) => note },
    ];
    print(formatTable(columns, certificates));
  }
  return EXIT_OK;
}

async function deny(who: string, flags: DenyFlags): Promise<number> {
  const file = [who, join(flags.certs, `${who}.crt`)].find((path) => path.endsWith('.crt') && existsSync(path));
  const certificate = file === undefined ? undefined : readCertificate(file);
  const fingerprint = certificate?.fingerprint ?? who;
  if (file === undefined && !/^[0-9a-fA-F:]{64,95}$/.test(who)) {
    const shared = who.includes('-') ? '; if this worker shares a certificate with others, name that certificate' : '';
    const why = `there is no certificate ${who} in ${flags.certs}, and ${who} is not a SHA-256 fingerprint`;
    throw new FlotillaError('CERT_MISSING', `${why}${shared}; see \`flotilla certs show\``);
  }
  const note = flags.note ?? (file === undefined ? '' : who);
  const entry = resolveFingerprint(flags.certs, certificate ?? who);
  const result = flags.undo ? await readmit(entry, flags) : await revoke(entry, note, certificate?.identity?.id, flags);
  if (flags.json) printJson({ fingerprint, ...result });
  else if ('added' in result) print(`denied ${fingerprint}`);
  else if (result.removed) print(`accepted again: ${fingerprint}`);
  else
    print(`nothing changed: ${fingerprint} is not denied; \`flotilla certs denied\` lists the fingerprints that are`);
  if (!flags.json && !flags.undo) adviseRotation(certificate);
  return EXIT_OK;
}

/** All directors and workers share the gossip keys, so a revoked node can gossip until the keys are rotated. */
function adviseRotation(certificate: CertificateInfo | undefined): void {
  const identity = certificate?.identity;
  if (identity?.role === 'client') return;
  const holder = identity === undefined ? 'if it is a director or worker, it' : `${identity.role} ${identity.id}`;
  print(`${holder} can still take part in gossip until you run \`flotilla keys rotate\``);
  if (identity?.role === 'director')
    print(
      `if it is compromised, also run \`flotilla member remove ${identity.id}\` and \`flotilla keys rotate --tickets\``,
    );
}

/** Changes the file last, because nodes that use it would enforce a denial that the directors reject. */
async function revoke(
  certificate: Fingerprints,
  note: string,
  holder: string | undefined,
  flags: DenyFlags,
): Promise<{ added: boolean }> {
  await updateCluster(flags, (admin) => admin.denyCertificate(certificate, note, ADMIN_TIMEOUT), holder);
  try {
    return { added: addToDenyList(flags.certs, certificate, note) };
  } catch (error) {
    if (flags.local || !(error instanceof FlotillaError)) throw error;
    throw new FlotillaError(error.code, `the cluster has denied the certificate, but ${error.message}`);
  }
}

/** Changes the file first, because its entry may prevent the connection, and restores it if the request fails. */
async function readmit(certificate: Fingerprints, flags: DenyFlags): Promise<{ removed: boolean }> {
  const file = denyFileOf(flags.certs);
  const before = existsSync(file) ? readFileSync(file) : undefined;
  const removed = removeFromDenyList(flags.certs, certificate);
  let wasInCluster = false;
  try {
    await updateCluster(flags, async (admin) => {
      const count = async (): Promise<number> => (await admin.deniedCertificates(ADMIN_TIMEOUT)).length;
      const countBefore = await count();
      await admin.readmitCertificate(certificate, ADMIN_TIMEOUT);
      wasInCluster ||= (await count()) < countBefore;
    });
  } catch (error) {
    if (removed && before !== undefined) await writeAtomically(file, before, statSync(file).mode);
    throw error;
  }
  return { removed: removed || wasInCluster };
}

/** @param holder is not asked if it is a director, because the denial disconnects it */
async function updateCluster(
  flags: DenyFlags,
  request: (admin: ClusterAdmin) => Promise<void>,
  holder?: string,
): Promise<void> {
  if (flags.local) return;
  try {
    await withAdmin(flags, request, holder);
  } catch (thrown) {
    const error = RpcError.from(thrown);
    // The directors have explained the rejection, and --local would bypass it.
    if (error.code === 'INVALID_ARGUMENT' || error.code === 'PERMISSION_DENIED') throw error;
    const what = `the file in ${flags.certs} is unchanged; run this again, or with --local to change only the file: `;
    throw RpcError.of(error.reason, `${what}${error.message}`, { cause: error });
  }
}

function holderOf({ identity, authority, subject }: CertificateInfo): string {
  if (identity !== undefined) return `${identity.role} ${identity.id}`;
  return authority ? 'authority' : subject.replaceAll('\n', ', ');
}

function stateOf(row: CertificateInfo & { readonly denied: boolean }): string {
  if (row.denied) return 'denied';
  if (row.notAfterMs <= Date.now()) return 'expired';
  return row.notBeforeMs > Date.now() ? 'not yet valid' : 'valid';
}

/** The package does not include the book, so the help repeats the commands of `book/src/guide/certificates.md`. */
const OWN_AUTHORITY_HELP = String.raw`
In production, use your own certificate authority (CA). To create a CA with OpenSSL, run this once:

  mkdir -p authority certs
  test -e authority/ca.key || openssl req -new -nodes \
    -newkey ec -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:named_curve \
    -subj '/CN=Flotilla CA' -keyout authority/ca.key -out authority/ca.csr
  printf '%s\n' 'basicConstraints=critical,CA:TRUE' 'keyUsage=critical,keyCertSign' > authority/ca.ext
  openssl x509 -req -in authority/ca.csr -extfile authority/ca.ext -days 3650 \
    -signkey authority/ca.key -out authority/ca.crt
  cp authority/ca.crt certs/ca.crt

Then issue a certificate for each node. The client "operator" administers the cluster.

  issue() {
    role=$1 id=$2
    openssl req -new -nodes \
      -newkey ec -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:named_curve \
      -subj "/CN=$id" -keyout "certs/$id.key" -out "authority/$id.csr"
    printf '%s\n' "subjectAltName=URI:flotilla://$role/$id,DNS:$role.flotilla.internal" \
      'extendedKeyUsage=serverAuth,clientAuth' 'keyUsage=critical,digitalSignature' \
      'basicConstraints=critical,CA:FALSE' > "authority/$id.ext"
    openssl x509 -req -in "authority/$id.csr" -extfile "authority/$id.ext" -days 90 \
      -CA authority/ca.crt -CAkey authority/ca.key -CAcreateserial -out "certs/$id.crt"
  }
  issue director d1
  issue director d2
  issue director d3
  issue worker w1
  issue client operator
  issue client client

Give each node ca.crt and its own ID.crt and ID.key, in the directory that --certs names.
Keep authority/ca.key off the nodes: anyone who reads it can impersonate any node.`;
