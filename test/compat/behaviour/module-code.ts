import { readFileSync } from 'node:fs';
import ts from 'typescript';

/** A compiled module without its imports, comments, layout and test titles. */
export interface ModuleCode {
  /** One piece for each `it`, and one for all other code. */
  readonly pieces: readonly string[];
  /** Its strings, numbers and regular expressions. */
  readonly literals: readonly string[];
}

/** By their text, which many modules share between releases. */
const cache = new Map<string, ModuleCode>();

export function codeOf(file: string): ModuleCode {
  const text = readFileSync(file, 'utf8');
  const code = cache.get(text) ?? split(ts.createSourceFile(file, text, ts.ScriptTarget.Latest));
  cache.set(text, code);
  return code;
}

function split(source: ts.SourceFile): ModuleCode {
  const pieces: string[] = [];
  const literals: string[] = [];
  const addPiece = (nodes: readonly ts.Node[]): void => {
    const tokens: string[] = [];
    for (const node of nodes) visit(node, tokens);
    pieces.push(tokens.join(' '));
  };
  const visit = (node: ts.Node, tokens: string[]): void => {
    if (ts.isJSDoc(node) || ts.isImportDeclaration(node) || node.kind === ts.SyntaxKind.CommaToken) return;
    if (ts.isLiteralExpression(node) || ts.isTemplateLiteralToken(node)) literals.push(node.text);
    const test = argumentsAfterTitle(node, 'it');
    if (test !== undefined) {
      addPiece(test);
    } else if (ts.isToken(node)) {
      tokens.push(node.getText(source));
    } else {
      for (const child of argumentsAfterTitle(node, 'describe') ?? node.getChildren(source)) visit(child, tokens);
    }
  };
  addPiece(source.statements);
  return { pieces, literals };
}

function argumentsAfterTitle(node: ts.Node, name: 'describe' | 'it'): ts.Node[] | undefined {
  if (!ts.isExpressionStatement(node) || !ts.isCallExpression(node.expression)) return undefined;
  const call = node.expression;
  return ts.isIdentifier(call.expression) && call.expression.text === name ? call.arguments.slice(1) : undefined;
}
