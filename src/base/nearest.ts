import { distance as editDistance } from 'fastest-levenshtein';

/**
 * Returns the candidate closest to `word` by case-insensitive Levenshtein distance, for "did you mean" suggestions.
 * The distance may be at most 2, or `word.length / 3` if that is more.
 */
export function nearest(word: string, candidates: readonly string[]): string | undefined {
  // The cost grows with the length, and a peer may have chosen the word.
  if (word.length > 100) return undefined;
  let best: string | undefined;
  let bestDistance = Math.max(2, Math.floor(word.length / 3)) + 1;
  for (const candidate of candidates) {
    const distance = editDistance(word.toLowerCase(), candidate.toLowerCase());
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}
