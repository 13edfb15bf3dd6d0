import { build } from 'esbuild';
import ts from 'typescript';
import { COUNTERS } from './target.js';

/** A fuzz target as a module that counts how often each branch was taken. */
export interface Instrumented {
  /** The code. It expects a `Uint8Array` for the counters in the global variable {@link COUNTERS}. */
  readonly code: string;
  readonly branches: number;
  /** Strings and large numbers from the code, including magic bytes, field names and limits. */
  readonly words: readonly (string | number)[];
}

/** Bundles a compiled module with everything that it imports, packages included, and adds the counters. */
export async function instrument(file: string): Promise<Instrumented> {
  const bundle = await build({
    entryPoints: [file],
    bundle: true,
    write: false,
    format: 'esm',
    platform: 'node',
    external: ['@matrixai/quic', 'msgpackr-extract'],
    banner: { js: "import * as modules from 'node:module'; const require = modules.createRequire(import.meta.url);" },
    logLevel: 'error',
  });
  const source = ts.createSourceFile('target.js', bundle.outputFiles[0]?.text ?? '', ts.ScriptTarget.Latest);
  const words = new Set<string | number>();
  const counters = new Counters();
  const { transformed } = ts.transform(source, [
    (context) => (root) => {
      const visit = (node: ts.Node): ts.Node => {
        if (ts.isStringLiteral(node) && /^\S{2,24}$/.test(node.text)) words.add(node.text);
        if (ts.isNumericLiteral(node) && Number(node.text) > 0xff) words.add(Number(node.text));
        return counters.addTo(ts.visitEachChild(node, visit, context));
      };
      return ts.visitEachChild(root, visit, context);
    },
  ]);
  // V8 compiles the access to a constant into a few instructions.
  const code = `const { ${COUNTERS} } = globalThis;\n${ts.createPrinter().printFile(transformed[0] as ts.SourceFile)}`;
  return { code, branches: counters.count, words: [...words] };
}

class Counters {
  count = 0;

  /** Adds a counter to each branch that begins directly in the node. */
  addTo(node: ts.Node): ts.Node {
    if (ts.isBlock(node)) return f.updateBlock(node, this.before(node.statements));
    if (ts.isCaseClause(node)) return f.updateCaseClause(node, node.expression, this.before(node.statements));
    if (ts.isDefaultClause(node)) return f.updateDefaultClause(node, this.before(node.statements));
    if (ts.isIfStatement(node)) {
      const { expression, thenStatement, elseStatement } = node;
      return f.updateIfStatement(node, expression, this.asBlock(thenStatement), this.asBlock(elseStatement));
    }
    if (ts.isConditionalExpression(node)) {
      const { condition, questionToken, whenTrue, colonToken, whenFalse } = node;
      const [yes, no] = [this.withCounter(whenTrue), this.withCounter(whenFalse)];
      return f.updateConditionalExpression(node, condition, questionToken, yes, colonToken, no);
    }
    if (ts.isBinaryExpression(node) && SHORT_CIRCUITS.has(node.operatorToken.kind)) {
      return f.updateBinaryExpression(node, node.left, node.operatorToken, this.withCounter(node.right));
    }
    return node;
  }

  /** Blocks have a counter already. */
  private asBlock(branch: ts.Statement | undefined): ts.Statement {
    if (branch !== undefined && ts.isBlock(branch)) return branch;
    return f.createBlock(this.before(branch === undefined ? [] : [branch]));
  }

  private before(statements: readonly ts.Statement[]): ts.Statement[] {
    return [f.createExpressionStatement(this.next()), ...statements];
  }

  private withCounter(value: ts.Expression): ts.Expression {
    return f.createParenthesizedExpression(f.createComma(this.next(), value));
  }

  private next(): ts.Expression {
    this.count += 1;
    return f.createPostfixIncrement(f.createElementAccessExpression(f.createIdentifier(COUNTERS), this.count - 1));
  }
}

const f = ts.factory;
const SHORT_CIRCUITS: ReadonlySet<ts.SyntaxKind> = new Set([
  ts.SyntaxKind.AmpersandAmpersandToken,
  ts.SyntaxKind.BarBarToken,
  ts.SyntaxKind.QuestionQuestionToken,
]);
