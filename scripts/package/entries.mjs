/** The entry points of the package: the name of each in `lib`, and its source file without the extension. */
export const ENTRIES = {
  index: 'src/index',
  actors: 'src/actors/index',
  admin: 'src/entries/admin',
  balancing: 'src/entries/balancing',
  browser: 'src/entries/browser',
  certs: 'src/entries/certs',
  client: 'src/entries/client',
  config: 'src/entries/config',
  http: 'src/http/index',
  jobs: 'src/jobs/index',
  partitions: 'src/partitions/index',
  schedule: 'src/schedule/index',
  system: 'src/entries/system',
  testing: 'src/testing/index',
  tracing: 'src/tracing/index',
  transport: 'src/entries/transport',
};

/** The key of an entry point in `exports` of package.json. */
export function subpathOf(entry) {
  return entry === 'index' ? '.' : `./${entry}`;
}
