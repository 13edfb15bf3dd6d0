/** Finds private fields in the source of a class, because JavaScript has no reflection for them. It also runs in browsers. */

/** Whether a class gives its instances private fields. Static fields, methods and accessors hold no data of an instance. */
export function declaresPrivateField(source: string): boolean {
  return COMPILED_FIELD_USE.test(source) || FIELD_DECLARATION.test(outline(source));
}

/** The body of a class without its comments, its literals and the contents of its brackets, such as `#a = ; get b( {`. */
function outline(source: string): string {
  const open: string[] = [];
  let body = '';
  for (let at = 0; at < source.length;) {
    const isInTemplate = open.at(-1) === '`';
    const pattern = isInTemplate ? TEMPLATE_TOKEN : CODE_TOKEN;
    pattern.lastIndex = at;
    const [token, commentOrLiteral] = pattern.exec(source) as RegExpExecArray;
    at += token.length;
    if (commentOrLiteral !== undefined) continue;
    if (open.length === 1) body += token;
    if (token === ')' || token === '}' || (isInTemplate && token === '`')) open.pop();
    else if (OPENERS.includes(token)) open.push(token);
  }
  return body;
}

/** A comment, a string or a regular expression, whose slash follows no operand; otherwise one character. */
const CODE_TOKEN =
  /(\/\/[^\n]*|\/\*.*?\*\/|(["'])(?:\\.|[^\\])*?\2|\/(?<=(?:[-=(,:;[{!&|?>]|return)\s*\/)(?:\\.|\[(?:\\.|[^\\\]])*\]|[^\\[\n])*?\/)|./sy;
const TEMPLATE_TOKEN = /`|\$\{|(\\?.)/sy;
const OPENERS = ['(', '{', '`', '${'];
const FIELD_DECLARATION = /(?<!\.|\bstatic\s*)#[\p{ID_Continue}$]+(?![\p{ID_Continue}$]|\s*\(|\s+in\b)/u;
/** As TypeScript compiles it for targets before ES2022. */
const COMPILED_FIELD_USE = /PrivateFieldGet\)?\([\w$]+, ?[\w$]+, ?"f"\)/;
