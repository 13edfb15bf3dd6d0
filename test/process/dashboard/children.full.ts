import { join } from 'node:path';
import { expect } from 'chai';
import { initCertificates } from '../../../src/certs/index.js';
import { connectDirectors } from '../../../src/entries/admin.js';
import {
  ClusterClient,
  Director,
  defineService,
  ensureNodeCertificate,
  formatAddress,
  implement,
  RpcError,
  silentLogger,
  unary,
  Worker,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { skip } from '../../support/skip.js';
import { Sandbox } from '../cli/flotilla.js';
import { PATIENT_CLIENT_TIMEOUTS, PATIENT_TIMEOUTS } from '../cli/timeouts.js';
import { TestBrowser } from './browser.js';

const Books = defineService('books', { build: unary(), cover: unary(), render: unary() });
const books = implement(Books, {
  async build(_, context) {
    const { cover, render } = jobs(context.client).service(Books);
    const items = Array.from({ length: 22 }, (_, at) => ({ id: `p${at}`, input: 'fine' }));
    const pages = await render.all([...items, { id: '<i>\u202e', input: 'torn' }], { parent: context });
    const results = [...pages, await cover({}, { id: 'front', parent: context })].map((child) => child.result());
    await Promise.allSettled(results);
    return await Promise.all(results);
  },
  cover: () => true,
  render(page) {
    if (page === 'torn') throw new RpcError('FAILED_PRECONDITION', 'the page is torn');
    return true;
  },
});

describe("a job's children on the command line and in the dashboard", () => {
  const sandbox = new Sandbox();
  const nodes: { close(): Promise<void> }[] = [];
  let address: string;
  let url: string;

  before(async () => {
    const dir = join(sandbox.dir, 'certs');
    await initCertificates({ dir });
    const node = async (role: 'director' | 'worker' | 'client', id: string) => ({
      tls: await ensureNodeCertificate({ dir, role, id }),
      logger: silentLogger,
    });
    const listen = '127.0.0.1:0';
    const director = await Director.start({
      ...PATIENT_TIMEOUTS,
      listen,
      http: listen,
      ...(await node('director', 'd1')),
    });
    nodes.push(director);
    address = formatAddress(director.address);
    url = director.dashboardUrl ?? '';
    const operator = await connectDirectors({ directors: [address], ...(await node('client', 'operator')) });
    nodes.push(operator);
    await operator.admin(address).setAccess('worker:*', ['serve:*', 'call:*']);
    nodes.push(await Worker.start({ listen, join: address, services: [books], ...(await node('worker', 'w1')) }));
    await using client = await ClusterClient.connect({
      ...PATIENT_CLIENT_TIMEOUTS,
      directors: address,
      ...(await node('client', 'client')),
    });
    const parent = await jobs(client).service(Books).build({}, { id: 'atlas' });
    await parent.result().catch(() => undefined);
  });

  after(async () => {
    for (const node of nodes.reverse()) await node.close();
    await sandbox.clean();
  });

  async function run(line: string, code = 0): Promise<string> {
    const outcome = await sandbox.run(['jobs', ...line.split(' '), '--connect', address]);
    expect(outcome.code, outcome.stderr).to.equal(code);
    return code === 0 ? outcome.stdout : outcome.stderr;
  }

  it('shows the failed child and the first children of a parent, and the parent of a child', async () => {
    const shown = await run('show books.build atlas');
    expect(shown)
      .to.match(/^failed child +books\.render <i>\\u202e$/m)
      .and.include('first 20 children');
    expect(shown.match(/^books\./gm)).to.have.length(20);
    expect(JSON.parse(await run('show books.build atlas --json'))).to.nested.include({
      'children.length': 20,
      hasMoreChildren: true,
    });
    expect(await run('show books.cover front'))
      .to.match(/^parent +books\.build atlas$/m)
      .and.not.include('children');
  });

  it('lists children in pages across methods, and by state', async () => {
    const [, first, more] = (await run('children books.build atlas --limit 1')).split('\n');
    expect(first).to.match(/^books\.cover +front +succeeded/);
    const rest = await run(`children books.build atlas --json ${more?.replace('For more, add ', '')}`);
    expect(JSON.parse(rest)).to.have.length(23);
    expect(await run('children books.build atlas --state failed')).to.match(
      /^METHOD .*\nbooks\.render +<i>\\u202e +failed .*torn\n$/,
    );
    expect(await run('children books.cover front')).to.equal('No such children.\n');
  });

  it('rejects an unknown parent and a malformed position', async () => {
    expect(await run('children books.build nothing', 1)).to.include('has no job "nothing"');
    expect(await run('children books.build atlas --after 7', 2)).to.include('method and sequence');
  });

  it('pages, filters and links children in a browser', async function () {
    const browser = await TestBrowser.start();
    if (browser === undefined) skip(this, 'Chromium is neither on PATH nor in CHROME_PATH');
    nodes.push(browser);
    const page = await browser.open(url);
    const click = (within: string, name: string) =>
      page.locator(within).getByRole('button', { name, exact: true }).click();
    const text = (selector: string, shown: string | RegExp) => page.locator(selector, { hasText: shown }).waitFor();
    await click('#jobs', 'atlas');
    await click('#job-children', 'Next');
    await text('#job-children tbody', /^p19/);
    await page.getByLabel('State of the children').selectOption('failed');
    await text('#job-children tbody', /^<i>\\u202ebooks\.render/);
    await click('#job dl', '<i>\\u202e');
    await text('#job pre', '"torn"');
    await click('#job dl', 'atlas');
    await click('#job-children', 'front');
    await text('#job h3', 'Job front of books.cover');
    expect(browser.complaints).to.deep.equal([]);
  });
});
