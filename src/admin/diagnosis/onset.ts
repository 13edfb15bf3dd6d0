import { groupViews, type Survey } from '../ask-directors.js';
import type { ClusterEvent } from '../cluster-service.js';

/**
 * When the trouble of `subject` began, according to the events: the first of its latest consecutive events of `types`.
 * Without a leader, the directors may disagree. The latest time wins, because a director may have been cut off earlier.
 */
export function onsetMs(survey: Survey, subject: string, types: readonly string[]): number | undefined {
  const leader = groupViews(survey)[0]?.leader;
  const timesMs = (leader === undefined ? survey.answering : [leader]).flatMap(({ status }) => {
    const events = eventsAbout(status.events ?? [], subject);
    const end = events.findIndex(({ type }) => !types.includes(type));
    return (end < 0 ? events.at(-1) : events[end - 1])?.atMs ?? [];
  });
  return timesMs.length === 0 ? undefined : Math.max(...timesMs);
}

/** @param subject a role and an id, such as `worker w1`, or `group` and a name */
export function eventsAbout(events: readonly ClusterEvent[], subject: string): ClusterEvent[] {
  return events.filter(({ type, text }) =>
    type === 'elected' ? text.includes(` leads ${subject} in `) : text.startsWith(`${subject} `),
  );
}

/** The types of the events after which a director is absent. */
export const ABSENCE_TYPES: readonly string[] = ['suspected', 'failed', 'left'];
