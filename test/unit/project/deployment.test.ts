import { join } from 'node:path';
import { expect } from 'chai';
import { createProgram } from '../../../src/cli/program.js';
import { promtool } from '../../support/promtool.js';
import { PROJECT_ROOT, readProjectFile } from './project-root.js';

const FILES = {
  director: ['examples/systemd/flotilla-director.service', 'examples/kubernetes/directors.yaml'],
  worker: ['examples/systemd/flotilla-worker.service', 'examples/kubernetes/workers.yaml'],
};

describe('the examples of deployments', () => {
  const program = createProgram(async () => undefined);

  for (const [name, paths] of Object.entries(FILES)) {
    it(`give ${name}s only flags that exist, and all that are needed`, () => {
      const command = program.commands.find((each) => each.name() === name);
      const options = command?.options ?? [];
      for (const path of paths) {
        const commands = readProjectFile(path).replaceAll(/^#.*$/gm, '');
        const given = [...commands.matchAll(/(?<=[\s"])--[a-z][a-z-]+/g)].map(([flag]) => flag);
        expect(given.filter((flag) => !options.some(({ long }) => long === flag))).to.deep.equal([]);
        expect(given).to.include.members(options.filter(({ mandatory }) => mandatory).map(({ long }) => long));
      }
    });
  }

  it('have alerts that the runbook knows', () => {
    const alerts = [...readProjectFile('examples/monitoring/alerts.yml').matchAll(/- alert: (\w+)/g)].map(
      ([, name]) => name,
    );
    const headings = [...readProjectFile('book/src/guide/runbook.md').matchAll(/^## (.+)$/gm)].map(
      ([, names]) => names,
    );
    expect(headings.join(', ').split(', ').sort()).to.deep.equal(alerts.sort());
  });

  it('have alerts that fire when they should, and not before', function () {
    const said = promtool(this, ['test', 'rules', join(PROJECT_ROOT, 'examples/monitoring/alerts.test.yml')]);
    expect(said).to.match(/^0 .*SUCCESS\s*$/s);
  });
});
