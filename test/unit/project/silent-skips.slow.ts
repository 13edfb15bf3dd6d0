import { join } from 'node:path';
import { expect } from 'chai';
import ts from 'typescript';
import { PROJECT_ROOT, readProjectFile } from './project-root.js';
import { filesBelow } from './tracked-files.js';

/** A test that is left out without `skip` appears in no report, so `.ci/run` would be green although it did not run. */
describe('a test that cannot run', () => {
  it('uses skip(this, reason) in every test file', () => {
    const files = filesBelow(join(PROJECT_ROOT, 'test')).filter((path) =>
      /\.(?:test|slow|full|engine|smoke)\.ts$/.test(path),
    );
    expect(files).to.include('test/unit/project/silent-skips.slow.ts');
    const found = files.flatMap((path) => silentSkips(readProjectFile(path)).map((finding) => `${path}:${finding}`));
    expect(found).to.deep.equal([]);
  });

  for (const [source, findings] of [
    ["it('a', () => { if (!hasTool) return; check(); });", ['1: returns early']],
    ["describe('a', () => { if (!hasTool) return; it('b', check); });", ['1: returns early']],
    ["if (hasTool) { it('a', check); }", ['1: is declared under a condition']],
    ["hasTool && describe('a', suite);", ['1: is declared under a condition']],
    ["it('a', function () { this.skip(); });", ['1: skips without a reason']],
    ["it('a', function () { if (!hasTool) skip(this, 'no tool'); listen(() => { return; }); });", []],
    ['for (const name of names) it(name, () => { return check(name); });', []],
  ] as const) {
    it(`is ${findings.length > 0 ? 'reported' : 'accepted'} in the form ${source}`, () => {
      expect(silentSkips(source)).to.deep.equal(findings);
    });
  }
});

function silentSkips(text: string): string[] {
  const source = ts.createSourceFile('test.ts', text, ts.ScriptTarget.Latest, true);
  const findings: string[] = [];
  const visit = (node: ts.Node): void => {
    const problem = problemOf(node);
    if (problem !== undefined) {
      findings.push(`${source.getLineAndCharacterOfPosition(node.getStart()).line + 1}: ${problem}`);
    }
    ts.forEachChild(node, visit);
  };
  visit(source);
  return findings;
}

function problemOf(node: ts.Node): string | undefined {
  if (ts.isCallExpression(node) && node.expression.getText() === 'this.skip') return 'skips without a reason';
  if (ts.isReturnStatement(node) && node.expression === undefined) {
    return declaresTests(ts.findAncestor(node, ts.isFunctionLike)!.parent) ? 'returns early' : undefined;
  }
  if (!declaresTests(node)) return undefined;
  const isCondition = (outer: ts.Node): boolean =>
    ts.isIfStatement(outer) || ts.isConditionalExpression(outer) || ts.isBinaryExpression(outer);
  const condition = ts.findAncestor(node, (outer) => (ts.isFunctionLike(outer) ? 'quit' : isCondition(outer)));
  return condition === undefined ? undefined : 'is declared under a condition';
}

function declaresTests(node: ts.Node): boolean {
  return ts.isCallExpression(node) && ['it', 'describe'].includes(node.expression.getText());
}
