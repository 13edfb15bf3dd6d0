/** Recognises the cron expressions of other schedulers, which croner would misread or reject without naming the cause. */

/** @throws Error that names the dialect and says what to write instead */
export function rejectOtherDialects(expression: string): void {
  const problem = DIALECTS.find(([form]) => form.test(expression.replaceAll(/\s+/g, ' ')))?.[1];
  if (problem !== undefined) throw new Error(`${JSON.stringify(expression)} ${problem}`);
}

/** A warning for an expression that is valid here and in Spring, but names another weekday in Quartz. */
export function ambiguityOf(expression: string): string | undefined {
  const [, , , day, , weekday = ''] = expression.trim().split(/\s+/);
  if (day !== '?' || !/(^|[,-])\d/.test(weekday)) return undefined;
  return `in ${JSON.stringify(expression)}, weekday 1 is Monday, but in Quartz it is Sunday: use names such as MON`;
}

const DIALECTS: readonly (readonly [form: RegExp, problem: string])[] = [
  [/^(CRON_)?TZ=/, 'has the time zone prefix of robfig/cron and Kubernetes: use the option timeZone'],
  [/^rate\(/, 'is an Amazon EventBridge rate: use the option every'],
  [/^@every\b/, 'is an interval of robfig/cron: use the option every'],
  [
    // Of its six fields, the third or the fifth is always `?`, and the last is the year.
    /^cron\(|^(\S+ ){2}\?( \S+){3}$|^(\S+ ){4}\? \S+$|^(\S+ ){5}\d{4}\S*$/,
    'is an Amazon EventBridge expression, which ends with the year: write its first five fields, with weekdays by name',
  ],
  [/^(\S+ ){6}[\d*]\S*$/, 'has the year field of Quartz: write its first six fields, with weekdays by name'],
  [/(^|[ ,])\d+\/\d/, 'has a Quartz step such as 5/15: write */15, or a range such as 5-59/15'],
  [/(^|[ ,])H\b/, 'has the H of Jenkins: choose a number'],
  [/~/, 'has the random ~ of OpenBSD and cronie: choose a number'],
  [/:/, 'is not a cron expression, but a date or a systemd calendar event'],
];
