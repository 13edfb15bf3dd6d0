import type { ChildProcess } from 'node:child_process';
import { expect } from 'chai';
import type { Director } from '../../../src/index.js';
import { formatAddress } from '../../../src/index.js';
import { startGateway } from '../../integration/etcd/gateway.js';
import { temporaryDirectory } from '../../support/certs.js';
import { skip } from '../../support/skip.js';
import { until } from '../cli/flotilla.js';
import { ETCD, startEtcd } from './real-etcd.js';
import { etcdctl, lacksEtcdctl, versionOf } from './up.js';

const [ROOT, ANNA] = ['--user root:top', '--user anna:secret'];
const COMMANDS = `
  auth status; auth enable; user add root:top; user add root:other; user passwd nobody --interactive=false; user grant-role root none
  role add shop; role add shop; role add wide; user add anna:secret; user add cert --no-password; user grant-role anna wide
  user grant-role anna shop; user grant-role anna shop; user revoke-role cert shop; user get anna; user list; role list
  role grant-permission shop read --prefix shop/; role grant-permission shop readwrite --prefix shop/; role grant-permission shop write one*
  role grant-permission wide read b d; role grant-permission wide read d f5; role grant-permission wide write --from-key x
  role grant-permission wide read z a; role grant-permission none read a; role revoke-permission wide b; role get shop; role get wide
  ${ANNA} put before 1; auth enable; auth status; get a; user list; lease grant 60; --user anna:wrong get b; --user cert:any get b
  ${ANNA} put shop/a 1; ${ANNA} put one* 1; ${ANNA} put one1 1; ${ANNA} get one*; ${ANNA} put y 1; ${ANNA} put c 1; ${ANNA} get b f5
  ${ANNA} get b f6; ${ANNA} del --from-key x; ${ANNA} del --prev-kv x; ${ANNA} get --prefix shop; ${ANNA} watch a
  ${ANNA} user get anna; ${ANNA} role get shop; ${ANNA} user get root; ${ANNA} role add own; ${ANNA} auth disable
  ${ROOT} role get root; ${ROOT} user delete root; ${ROOT} role delete root; ${ROOT} user revoke-role root root
  ${ROOT} role revoke-permission wide d f5; ${ANNA} get e; ${ROOT} role delete shop; ${ROOT} user get anna; ${ANNA} get shop/a
  ${ROOT} user passwd anna --interactive=false; ${ANNA} get b; --user anna:typed get b c; ${ROOT} user delete anna
  --user anna:typed get b; ${ROOT} auth disable; auth status; get --prefix shop`;

describe('`etcdctl user`, `role` and `auth`', () => {
  let etcd: { readonly process: ChildProcess; readonly endpoint: string } | undefined;
  let gateway: { readonly director: Director; close(): Promise<void> } | undefined;

  before(async function () {
    const reason =
      versionOf(ETCD, '--version') === undefined ? 'etcd is missing: export $(.ci/tool etcd)' : lacksEtcdctl();
    if (reason !== undefined) skip(this, reason);
    etcd = await startEtcd(temporaryDirectory());
    gateway = await startGateway({ operators: ['etcd'] });
    await until(() =>
      etcdctl([etcd!.endpoint], ['get', 'a']).then(
        () => true,
        () => false,
      ),
    );
  });

  after(async () => {
    etcd?.process.kill('SIGKILL');
    await gateway?.close();
  });

  it('print the same for a director as for etcd', async () => {
    const endpoints = [etcd!.endpoint, formatAddress(gateway!.director.etcdAddress!)];
    const answers = new Set<string | undefined>();
    for (const command of COMMANDS.trim().split(/\s*[;\n]\s*/)) {
      const args = ['--command-timeout=60s', '--dial-timeout=60s', ...command.split(' ')];
      const [expected, actual] = await Promise.all(
        endpoints.map((endpoint) =>
          etcdctl([endpoint], args, { input: 'typed\n' }).catch(
            // The log lines of the client library have times and addresses.
            ({ code, stdout, stderr }) => `${code} ${stdout}${stderr.replace(/^\{.*\n/gm, '')}`,
          ),
        ),
      );
      expect(actual, command).to.equal(expected);
      answers.add(actual);
    }
    expect([...answers]).to.include.members(['Authentication Enabled', 'Authentication Disabled', 'shop/a\n1']);
  });
});
