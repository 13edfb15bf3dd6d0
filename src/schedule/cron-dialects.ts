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

/** Of EventBridge's six fields, either the day or the weekday is `?`, and the last is the year. */
function mayBeEventBridge(expression: string): boolean {
  if (expression.startsWith('cron(')) return true;
  const fields = expression.split(' ');
  if (fields.length !== 6) return false;
  const [, hour = '', day = '', month = '', weekday = '', year = ''] = fields;
  if (/^\d{4}/.test(year)) return true;
  if (!year.startsWith('*') || (day === '?') === (weekday === '?')) return false;
  // There is no hour 30, so `0 30 6 * ? *` can only begin with the seconds.
  return isWithin(hour, 0, 23) && isWithin(day, 1, 31) && isWithin(month, 1, 12) && isWithin(weekday, 0, 7);
}

function isWithin(field: string, min: number, max: number): boolean {
  const values = field.replaceAll(/\/\d+/g, '').match(/\d+/g) ?? [];
  return values.map(Number).every((value) => value >= min && value <= max);
}

const DIALECTS: readonly (readonly [form: Pick<RegExp, 'test'>, problem: string])[] = [
  [/^(CRON_)?TZ=/, 'has the time zone prefix of robfig/cron and Kubernetes: use the option timeZone'],
  [/^rate\(/, 'is an Amazon EventBridge rate: use the option every'],
  [/^@every\b/, 'is an interval of robfig/cron: use the option every'],
  [
    { test: mayBeEventBridge },
    'is an Amazon EventBridge expression, which ends with the year: write its first five fields, with weekdays by name; ' +
      'if it begins with the seconds, write * for ?',
  ],
  [/^(\S+ ){6}[\d*]\S*$/, 'has the year field of Quartz: write its first six fields, with weekdays by name'],
  [/(^|[ ,])\d+\/\d/, 'has a Quartz step such as 5/15: write */15, or a range such as 5-59/15'],
  [/(^|[ ,])H\b/, 'has the H of Jenkins: choose a number'],
  [/~/, 'has the random ~ of OpenBSD and cronie: choose a number'],
  [/:/, 'is not a cron expression, but a date or a systemd calendar event'],
];
