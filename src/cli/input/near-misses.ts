/** Warnings for input that is accepted but has no effect. They are not errors, because scripts may pass such input. */
import type { Command } from 'commander';
import { escapeText, nearest } from '../../base/index.js';

/** Makes `command` and its subcommands report repeated flags, and misspelled variables among the keys of `env`. */
export function warnOfNearMisses(command: Command, env: object, warn: (line: string) => void): void {
  for (const subcommand of command.commands) warnOfNearMisses(subcommand, env, warn);
  if (command.commands.length > 0) return;
  const problems: string[] = [];
  for (const option of command.options.filter(({ required, variadic }) => required && !variadic)) {
    let count = 0;
    command.on(`option:${option.name()}`, () => {
      count += 1;
      const advice =
        option.flags.includes(',...') || option.name() === 'filter' ? '; separate several values with commas' : '';
      if (count === 2) problems.push(`only the last --${option.name()} takes effect${advice}`);
    });
  }
  command.hook('preAction', () => {
    const flags = command.options.map((option) => option.name());
    problems.push(...Object.keys(env).flatMap((name) => variableProblem(name, flags) ?? []));
    for (const problem of problems) warn(`flotilla: warning: ${escapeText(problem)}`);
  });
}

/** Ignores other names with the prefix: Kubernetes sets `FLOTILLA_PORT` and more for a service named flotilla. */
function variableProblem(name: string, flags: readonly string[]): string | undefined {
  const [, rest] = /^\s*flotilla[_-](.*?)\s*$/i.exec(name) ?? [];
  if (rest === undefined || VARIABLES.some((known) => name === `FLOTILLA_${known}`)) return undefined;
  const flag = rest.toLowerCase().replaceAll('_', '-');
  const similar = rest.length > 3 || flag === 'log' ? nearest(rest, VARIABLES) : undefined;
  if (similar !== undefined) return `the environment variable ${name} is ignored; did you mean FLOTILLA_${similar}?`;
  return flags.includes(flag) ? `the environment variable ${name} is ignored; use --${flag}` : undefined;
}

const VARIABLES = ['CONNECT', 'CONNECT_TIMEOUT', 'LOG', 'BACKUP', 'ENGINE', 'PROTOCOL', 'ADDON_DIR'];
