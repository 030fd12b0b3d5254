/** Event names, for shell completion and spelling suggestions. */
import { events } from './events.js'
import { nearest } from '../../base/nearest.js'

/** The events of this version. A newer agent may have more, so an unknown name is not an error. */
export const EVENTS: readonly string[] = Object.keys(events)

/**
 * Returns the closest known name. Undefined if `name` is known, is a pattern, or resembles no
 * event.
 */
export function meantBy(name: string): string | undefined {
  return name.endsWith('*') || EVENTS.includes(name) ? undefined : nearest(name, EVENTS)
}

/** Whether a known event has this name, or matches it as a prefix pattern that ends in `*`. */
export function isEvent(name: string): boolean {
  if (!name.endsWith('*')) return EVENTS.includes(name)
  return EVENTS.some((each) => each.startsWith(name.slice(0, -1)))
}
