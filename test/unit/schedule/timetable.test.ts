import { expect } from 'chai';
import { FlotillaError } from '../../../src/base/index.js';
import { checkSchedule } from '../../../src/schedule/definition.js';
import { type ScheduleOptions, schedule } from '../../../src/schedule/index.js';
import { cronTimetable, intervalTimetable, latestOccurrence } from '../../../src/schedule/timetable.js';

describe('a timetable', () => {
  it('names its interval exactly', () => {
    const intervals = [250, 1_500, 10_000, 90_000, 3_600_000, 5_400_000, 3_601_000, 86_400_000];
    expect(intervals.map((ms) => intervalTimetable(ms).text.slice('every '.length))).to.deep.equal([
      '250 ms',
      '1.5 s',
      '10 s',
      '1 min 30 s',
      '1 h',
      '1 h 30 min',
      '3601000 ms',
      '1 d',
    ]);
  });

  it('finds the latest occurrence after a year in a few steps', () => {
    const timetable = cronTimetable('* * 3 * * *', 'UTC');
    let steps = 0;
    const counting = { text: '', next: (ms: number) => ++steps && timetable.next(ms) };
    const latestMs = latestOccurrence(counting, Date.parse('2026-01-01T03:00:00Z'), Date.parse('2027-01-01T12:00Z'));
    expect(new Date(latestMs).toISOString()).to.equal('2027-01-01T03:59:59.000Z');
    expect(steps).to.be.below(100);
  });

  it('counts an occurrence at the current moment', () => {
    expect(latestOccurrence(intervalTimetable(100), 100, 1_000)).to.equal(1_000);
    expect(latestOccurrence(intervalTimetable(100), 100, 999)).to.equal(900);
  });
});

describe('schedule', () => {
  for (const [options, message] of [
    [{}, 'give either every or cron'],
    [{ every: '1m', cron: '* * * * *' }, 'give either every or cron'],
    [{ every: 5 }, 'every must be at least 100 ms, not 5 ms'],
    [{ every: 'daily' }, 'every must be milliseconds'],
    [{ every: '1d', timeZone: 'UTC' }, 'timeZone applies only to cron'],
    [{ cron: '0 3 * * *', timezone: 'UTC' }, 'did you mean timeZone?'],
    [{ cron: '0 3 * * *', tz: 'UTC' }, 'unknown option tz; known options: '],
    [{ cron: '0 3 * * *', timeZone: 'Berlin' }, 'not "Berlin"'],
    [{ cron: '0 25 * * *' }, 'hour'],
    [{ cron: '0 0 30 2 *' }, 'matches no date'],
    [{ cron: '2030-01-01T00:00:00' }, 'is not a cron expression'],
    [{ cron: '0 12 * * ? *' }, 'Amazon EventBridge expression'],
    [{ cron: '0  12 ?\t* MON *' }, 'Amazon EventBridge expression'],
    [{ cron: '0 12 * * * 2027' }, 'Amazon EventBridge expression'],
    [{ cron: 'cron(0 12 * * ? *)' }, 'Amazon EventBridge expression'],
    [{ cron: '0 0 ? * * *' }, 'if it begins with the seconds, write * for ?'],
    [{ cron: 'rate(5 minutes)' }, 'use the option every'],
    [{ cron: '@every 5m' }, 'use the option every'],
    [{ cron: 'CRON_TZ=UTC 0 1 * * *' }, 'use the option timeZone'],
    [{ cron: '0 0 12 * * ? *' }, 'year field of Quartz'],
    [{ cron: '0 0/15 * * * ?' }, 'Quartz step'],
    [{ cron: 'H/15 * * * *' }, 'Jenkins'],
    [{ cron: '0~30 * * * *' }, 'OpenBSD'],
    [{ every: '1m', missed: 'once' }, 'one of latest, all, skip'],
  ] as const) {
    it(`rejects ${JSON.stringify(options)}`, () => {
      expect(() => schedule('job', options as ScheduleOptions, () => {})).to.throw(FlotillaError, message);
    });
  }

  it('accepts the forms that mean the same in other dialects', () => {
    for (const cron of [
      '0 0 12 * * ?',
      '0 0 12 ? * THU#2',
      '0 12 ? * MON',
      '0 12 * * ?',
      '5-59/15 * * * *',
      '@daily',
    ]) {
      expect(checkSchedule('report', { cron }, () => {}).warning, cron).to.equal(undefined);
    }
  });

  it('reads ? as a wildcard in six fields that EventBridge would reject', () => {
    for (const [cron, first] of [
      ['0 30 6 * ? *', '1970-01-01T06:30Z'],
      ['0 0 0 * ? *', '1970-01-02T00:00Z'],
      ['0 0 6 15 ? *', '1970-01-15T06:00Z'],
      ['0 0 6 * ? MON', '1970-01-05T06:00Z'],
      ['0 0 ? * 12 *', '1970-12-01T00:00Z'],
      ['0 5 ? * ? *', '1970-01-01T00:05Z'],
    ] as const) {
      expect(cronTimetable(cron, 'UTC').next(0), cron).to.equal(Date.parse(first));
    }
  });

  it('warns of a weekday number that Quartz reads differently', () => {
    expect(checkSchedule('report', { cron: '0 0 12 ? * 6L' }, () => {}).warning).to.contain('in Quartz it is Sunday');
  });

  it('rejects a name that is not one segment of a key', () => {
    expect(() => schedule('a/b', { every: '1m' }, () => {})).to.throw(FlotillaError, 'a name has');
  });
});
