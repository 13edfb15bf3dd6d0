import type { StandardSchemaV1 } from '@standard-schema/spec';

/** What a schema has rejected, as it can be sent. */
export interface PlainIssue {
  readonly message: string;
  /** Keys, separated by dots. */
  readonly path: string;
}

export function plainIssue({ message, path }: StandardSchemaV1.Issue): PlainIssue {
  return { message, path: (path ?? []).map((part) => String(typeof part === 'object' ? part.key : part)).join('.') };
}

/** Adds the library's name for the kind of issue, such as `invalid_type`, which a log shows instead of the message. */
export function loggedIssue(issue: StandardSchemaV1.Issue): PlainIssue & { readonly kind: unknown } {
  return { ...plainIssue(issue), kind: Reflect.get(issue, 'code') ?? Reflect.get(issue, 'type') };
}

export function describeIssue(issue: PlainIssue | undefined): string {
  if (issue === undefined) return '';
  return issue.path === '' ? issue.message : `${issue.path}: ${issue.message}`;
}
