import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type Command, Option } from 'commander';
import { type AccessRules, checkSpelling, ETCD_USERS, type KeyLimitUse } from '../../access/index.js';
import { escapeText, type NodeRole, nodeId } from '../../base/index.js';
import { readCertificate } from '../../certs/index.js';
import { ADMIN_TIMEOUT, withAdmin } from '../connect-client.js';
import { EXIT_FAILED, EXIT_OK, type Finish, UsageError } from '../failure.js';
import { size, wholeNumber } from '../input/flags.js';
import { addConnect, type ConnectFlags } from '../input/shared-options.js';
import { formatBytes, formatTable, type TableColumn } from '../output/format.js';
import { print, printJson } from '../output/print.js';

interface SetFlags extends ConnectFlags {
  readonly reset: boolean;
}

interface NeedsFlags extends ConnectFlags {
  readonly setup?: string;
  readonly toParent?: boolean;
}

interface LimitFlags extends ConnectFlags {
  readonly bytes?: number;
  readonly keys?: number;
  readonly reset: boolean;
}

export function addAccess(program: Command, finish: Finish): void {
  const access = program
    .command('access')
    .description('Show and change the permissions of certificates.')
    .helpCommand(false);
  addConnect(access.command('show'))
    .description('Print the rules. If several rules match an id, only the most specific one applies.')
    .action((flags: ConnectFlags) => finish(show(flags)));
  addConnect(access.command('set'))
    .argument(
      '<WHO>',
      'role and id, such as client:web; a trailing * matches all ids with that prefix; client:O=shop for all clients whose certificate has the organization shop; client:etcd:NAME for an etcd user',
    )
    .argument(
      '[RIGHT...]',
      'read:KEY, write:KEY, watch:KEY, read-range:FROM..TO (also write- and watch-), call:SERVICE.METHOD or administer; a trailing * matches any suffix; an empty list revokes all permissions',
    )
    .description('Replace the rule for WHO on all nodes, within a second.')
    .option('--reset', 'remove the rule instead: a more general one applies again, or the default rule', false)
    .action((who: string, rights: string[], flags: SetFlags) => finish(set(who, rights, flags)));
  addConnect(access.command('grant'))
    .argument('<WHO>', 'as for `access set`')
    .argument('<RIGHT...>', 'as for `access set`')
    .description('Add permissions to those that WHO has. Without a rule for WHO, the one that applies is copied first.')
    .action((who: string, rights: string[], flags: ConnectFlags) => finish(grant(who, rights, flags)));
  addConnect(access.command('test'))
    .argument(
      '<WHO>',
      'role and id in a certificate, such as client:web, or role and organization, such as client:O=shop',
    )
    .argument('<RIGHT>', 'such as read:shop/prices or call:text.count')
    .description('Print whether WHO has a permission, and the rule that decides. The exit code is 1 if not.')
    .action((who: string, permission: string, flags: ConnectFlags) => finish(test(who, permission, flags)));
  addConnect(access.command('needs'))
    .argument('<FILE>', 'the module that you give to --service')
    .description(
      'Print the commands that grant the workers and callers of a module their permissions. Needs no cluster.',
    )
    .option('--setup <FILE>', 'the module that you give to --setup, which is loaded first (default: none)')
    .addOption(new Option('--to-parent', 'take a JSON request as FILE, and send the result over IPC').hideHelp())
    .action((file: string, flags: NeedsFlags) => finish(flags.toParent ? sendNeeds(file) : needs(file, flags)));
  addConnect(access.command('limit'))
    .argument('[PREFIX]', 'the key prefix; without it, all limits are printed')
    .description('Set a quota for the keys that begin with PREFIX.')
    .option(
      '--bytes <SIZE>',
      'maximum total size of these keys and their values, such as 100MiB (default: no limit)',
      size(),
    )
    .option('--keys <N>', 'maximum number of keys (default: no limit)', wholeNumber(0, Number.MAX_SAFE_INTEGER))
    .option('--reset', 'remove the limit', false)
    .action((prefix: string | undefined, flags: LimitFlags) => finish(limit(prefix, flags)));
}

async function show(flags: ConnectFlags): Promise<number> {
  const { all } = await withAdmin(flags, (admin) => admin.accessRules(ADMIN_TIMEOUT));
  if (flags.json) printJson(all);
  else {
    print(
      formatTable(
        [
          { title: 'WHO', value: ({ who }) => who },
          { title: 'RIGHTS', value: ({ rights }) => (rights.length === 0 ? '-' : rights.join(' ')) },
        ],
        all,
      ),
    );
  }
  return EXIT_OK;
}

async function set(who: string, rights: readonly string[], flags: SetFlags): Promise<number> {
  if (flags.reset && rights.length > 0) throw new UsageError('--reset removes the rule, so it takes no RIGHT');
  await withAdmin(flags, (admin) => admin.setAccess(who, flags.reset ? undefined : rights, ADMIN_TIMEOUT));
  if (flags.json) printJson({ who, ...(flags.reset ? {} : { rights }) });
  else
    print(
      escapeText(
        flags.reset ? `${who} no longer has a dedicated rule` : `${who} may ${rights.join(' ') || 'do nothing'}`,
      ),
    );
  return EXIT_OK;
}

async function grant(who: string, added: readonly string[], flags: ConnectFlags): Promise<number> {
  const holder = holderOf(who, flags.certs);
  const rights = await withAdmin(flags, async (admin) => {
    const rules = await admin.accessRules(ADMIN_TIMEOUT);
    const rule = rules.all.find((each) => each.who === who) ?? rules.ruleFor(holder);
    const byOrganization = rules.all.find((each) => each.who.startsWith(`${holder.role}:O=`));
    // Copying the general rule could grant more than requested, if a narrower rule matches the certificate's
    // organization.
    if (rule?.who !== who && holder.organizations === undefined && byOrganization !== undefined) {
      const remedy = `put ${holder.id}.crt into --certs, grant to the organization, or use \`access set\``;
      throw new UsageError(
        `the rule for ${byOrganization.who} may apply to ${who}, whose certificate is not here; ${remedy}`,
      );
    }
    const overridden = rules.all.find(
      (each) => each.who.startsWith(holder.role) && /:(?:O=|.+\*$)/.test(each.who) && each.who !== rule?.who,
    );
    // A new rule for an organization also replaces those for id prefixes and later organizations, which may be narrower.
    if (rule?.who !== who && who.includes(':O=') && overridden !== undefined) {
      throw new UsageError(
        `a new rule for ${who} may override the rule for ${overridden.who}; write it with \`access set\``,
      );
    }
    const all = [...new Set([...(rule?.rights ?? []), ...added])];
    await admin.setAccess(who, all, ADMIN_TIMEOUT);
    return all;
  });
  if (flags.json) printJson({ who, rights });
  else print(escapeText(`${who} may ${rights.join(' ')}`));
  return EXIT_OK;
}

async function test(who: string, permission: string, flags: ConnectFlags): Promise<number> {
  if (permission.includes(':')) checkSpelling(permission);
  const holder = holderOf(who, flags.certs);
  const rules = await withAdmin(flags, (admin) => admin.accessRules(ADMIN_TIMEOUT));
  const [allowed, rule] = [rules.may(holder, permission), rules.ruleFor(holder)];
  const why =
    holder.role === 'director' ? 'directors have all permissions' : `the rule for ${rule?.who ?? 'nobody'} decides`;
  if (flags.json) printJson({ allowed, rule });
  else print(`${allowed ? 'yes' : 'no'}: ${why}`);
  return allowed ? EXIT_OK : EXIT_FAILED;
}

async function sendNeeds(request: string): Promise<number> {
  const { sendRules } = await import('../serving/needed-rules.js');
  await sendRules(JSON.parse(request));
  return EXIT_OK;
}

async function needs(file: string, { json, setup }: NeedsFlags): Promise<number> {
  const { askRules } = await import('../supervise/ask-rules.js');
  const { rules } = await askRules({ service: file, setup });
  const quoted = (word: string) => `'${escapeText(word).replaceAll("'", `'\\''`)}'`;
  if (json) printJson(rules);
  else for (const { who, rights } of rules) print(`flotilla access grant ${[who, ...rights].map(quoted).join(' ')}`);
  return EXIT_OK;
}

async function limit(prefix: string | undefined, flags: LimitFlags): Promise<number> {
  const { bytes: bytesMax, keys: keysMax, reset } = flags;
  const isSet = bytesMax !== undefined || keysMax !== undefined;
  if (prefix === undefined) {
    if (isSet || reset) throw new UsageError('give the PREFIX of the keys, or "" for all keys');
    return await showLimits(flags);
  }
  if (isSet === reset) throw new UsageError('give --bytes, --keys or both; or --reset, which removes the limit');
  await withAdmin(flags, (admin) => admin.setKeyLimit(prefix, { bytesMax, keysMax }, ADMIN_TIMEOUT));
  if (flags.json) printJson({ prefix, bytesMax, keysMax });
  else print(reset ? `${JSON.stringify(prefix)} has no limit now` : `${JSON.stringify(prefix)} is limited`);
  return EXIT_OK;
}

async function showLimits(flags: ConnectFlags): Promise<number> {
  const limits = await withAdmin(flags, (admin) => admin.keyLimits(ADMIN_TIMEOUT));
  const columns: TableColumn<KeyLimitUse>[] = [
    { title: 'PREFIX', value: ({ prefix }) => JSON.stringify(prefix) },
    { title: 'BYTES', value: ({ bytes }) => formatBytes(bytes), align: 'right' },
    { title: 'OF', value: ({ bytesMax }) => (bytesMax === undefined ? '-' : formatBytes(bytesMax)), align: 'right' },
    { title: 'KEYS', value: ({ keys }) => String(keys), align: 'right' },
    { title: 'OF', value: ({ keysMax }) => (keysMax === undefined ? '-' : String(keysMax)), align: 'right' },
  ];
  if (flags.json) printJson(limits);
  else print(limits.length === 0 ? 'no prefix has a limit' : formatTable(columns, limits));
  return EXIT_OK;
}

function holderOf(who: string, certs: string): Parameters<AccessRules['ruleFor']>[0] {
  const [, role, name = ''] = /^(director|worker|client):(.*)$/.exec(who) ?? [];
  if (role === undefined) throw new UsageError(`WHO is ${who}; give a role and an id, such as client:web`);
  if (name.startsWith('O=')) return { role: role as NodeRole, id: '', organizations: [name.slice(2)] };
  if (name.endsWith('*') || who.startsWith(ETCD_USERS)) return { role: role as NodeRole, id: name, organizations: [] };
  const file = join(certs, `${nodeId(name)}.crt`);
  const holder = { role: role as NodeRole, id: name };
  return existsSync(file) ? { ...holder, organizations: readCertificate(file).organizations } : holder;
}
