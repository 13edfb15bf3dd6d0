import { expect } from 'chai';
import { ProjectCopy } from './project-copy.js';

function runHttpExample(project: ProjectCopy) {
  return project.run('dist/test/compat/examples.js', 'test/process/examples/http.test.ts');
}

describe("the check of the latest release's examples", () => {
  it('passes with the current package', () => {
    const { status, output } = runHttpExample(new ProjectCopy('lib'));
    expect(output, output).to.match(/^[1-9]\d* passed, 0 failed, 0 skipped$/m);
    expect(status).to.equal(0);
  });

  it('fails if the package lacks a type that an example uses', () => {
    const project = new ProjectCopy('lib');
    project.replace('lib/http.d.ts', 'toNodeListener,', '');
    const { status, output } = runHttpExample(project);
    expect(output, output).to.match(/examples\/http\/server\.ts.*toNodeListener/);
    expect(status).to.equal(1);
  });

  it('fails if an example no longer works with the package', () => {
    const project = new ProjectCopy('lib');
    project.replace('.js', 'UNAUTHENTICATED:401', 'UNAUTHENTICATED:418');
    const { status, output } = runHttpExample(project);
    expect(output, output).to.include('expected 418 to equal 401');
    expect(status).to.equal(1);
  });

  it("runs the package's command", () => {
    const project = new ProjectCopy('lib');
    project.replace('lib/flotilla.js', '#!/usr/bin/env node\n', "throw new Error('broken command');\n");
    const { status, output } = project.run('dist/test/compat/examples.js', 'test/process/examples/readme.slow.ts');
    expect(output, output).to.include('broken command');
    expect(status).to.equal(1);
  });
});
