import { readFileSync } from 'node:fs';

/** How often each call and job was executed. The workers write one line per execution to these files. */
export function countExecutions(files: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const file of files) {
    for (const line of readFileSync(file, 'utf8').split('\n')) counts.set(line, (counts.get(line) ?? 0) + 1);
  }
  return counts;
}
