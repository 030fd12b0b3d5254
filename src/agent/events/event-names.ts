/** Event names, for shell completion and spelling suggestions. */
import { EVENT_DEFINITIONS } from './events.ts'
import { findClosestName } from '../../base/text/closest-name.ts'

/** The events of this version. A newer agent may have more, so an unknown name is not an error. */
export const EVENT_NAMES: readonly string[] = Object.keys(EVENT_DEFINITIONS)

/**
 * Returns the closest known name. Undefined if `name` is known, is a pattern, or resembles no
 * event.
 */
export function suggestEventName(name: string): string | undefined {
  return name.endsWith('*') || EVENT_NAMES.includes(name)
    ? undefined
    : findClosestName(name, EVENT_NAMES)
}

/** Whether a known event has this name, or matches it as a prefix pattern that ends in `*`. */
export function matchesKnownEvent(name: string): boolean {
  if (!name.endsWith('*')) return EVENT_NAMES.includes(name)
  return EVENT_NAMES.some((each) => each.startsWith(name.slice(0, -1)))
}
