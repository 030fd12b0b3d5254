/**
 * Plans changes of built-in and custom cluster settings. A custom value must fit into the ring
 * record, which every node stores and sends whole, and into the metadata entry that carries the
 * pending request.
 */
import { utf8Length } from '../../base/utf8.js'
import { canonicalValue, problemOf, isOwn, ownPart } from '../cluster-settings.js'
import { FEATURE_LEVELS, hasFeature } from '../record/features.js'
import { SETTING_VALUE_BYTES } from '../record/fields.js'
import { cutShort, type ConfigEntry, type RingRecord } from '../record/record.js'
import { hasRoom, overfull, RESET_SETTINGS } from './room.js'
import { command, done, reject, noEffect, type RequestVerdict } from './step.js'

/** Longest custom name after the `app.` prefix. `SETTING_NAME_BYTES` allows for both. */
const NAME_BYTES = 64
/**
 * Limit on the names and values of all custom settings together, since every record contains them.
 */
const ALL_BYTES = 65_536
/** How many characters of a value the record quotes in its reason for the change. */
const VALUE_SHOWN = 60

/**
 * Control characters, spaces and lone surrogates. Listed by code point, because character classes
 * change between Unicode versions and all nodes must reach the same decision.
 */
const UNFIT = /[\u0000-\u0020\u007f-\u00a0\ud800-\udfff]/u
/** A lone surrogate, which UTF-8 cannot encode. */
const BROKEN = /[\ud800-\udfff]/u

const SETTINGS = command('to list the settings', 'config', 'get')

/** @param value '' restores the default */
export function judgeConfigure(record: RingRecord, name: string, value: string): RequestVerdict {
  if (isOwn(name)) return judgeOwn(record, name, value)
  if (problemOf(name, value) !== undefined)
    return reject({ code: 'setting.invalid', setting: name, value }, SETTINGS)
  const usual = canonicalValue(name, '')
  const wanted = canonicalValue(name, value)
  const held = record.config.find((entry) => entry.name === name)?.value ?? usual
  if (held === wanted) return noEffect({ code: 'setting.unchanged', setting: name, value: wanted })
  const config = withEntry(record.config, name, wanted === usual ? '' : wanted)
  return done(
    { ...record, config },
    { code: 'setting.changed', setting: name, from: held, to: wanted },
  )
}

/** @param value '' unsets the setting */
function judgeOwn(record: RingRecord, name: string, value: string): RequestVerdict {
  const problem = problemWith(record, name, value)
  if (problem !== undefined) return problem
  const held = record.config.find((entry) => entry.name === name)?.value ?? ''
  if (held === value)
    return value === ''
      ? noEffect({ code: 'app-setting.not-set', setting: name }, SETTINGS)
      : noEffect({ code: 'app-setting.unchanged', setting: name })
  const next = { ...record, config: withEntry(record.config, name, value) }
  const bytes = next.config.reduce((sum, entry) => sum + bytesOf(entry), 0)
  if (bytes > ALL_BYTES)
    return reject(
      { code: 'app-setting.total-too-large', setting: name, bytes, limit: ALL_BYTES },
      RESET_SETTINGS,
    )
  // A proposal carries the pending requests, with their values, next to the record. Reserve space
  // for a value of maximum length, because even a proposal that rejects the next value must fit.
  if (value !== '' && !hasRoom(next, SETTING_VALUE_BYTES))
    return (
      overfull(next) ??
      reject({ code: 'record.full-for-setting', setting: name }, 'Use a shorter value.')
    )
  if (value === '') return done(next, { code: 'app-setting.unset', setting: name })
  const shortened = value.length <= VALUE_SHOWN ? value : cutShort(record, value, VALUE_SHOWN)
  return done(next, { code: 'app-setting.set', setting: name, value: shortened })
}

/**
 * Returns the entries with one setting changed, sorted by name.
 * @param value '' removes the setting
 */
function withEntry(
  config: readonly ConfigEntry[],
  name: string,
  value: string,
): readonly ConfigEntry[] {
  const others = config.filter((entry) => entry.name !== name)
  if (value === '') return others
  return [...others, { name, value }].sort((a, b) => (a.name < b.name ? -1 : 1))
}

function problemWith(record: RingRecord, name: string, value: string): RequestVerdict | undefined {
  if (!hasFeature(record.features, 'customSettings')) {
    const required = FEATURE_LEVELS.customSettings
    return reject(
      { code: 'app-setting.needs-level', setting: name, required, level: record.features },
      command('once all agents are upgraded', 'config', 'upgrade'),
    )
  }
  const size = utf8Length(ownPart(name))
  if (size < 1 || size > NAME_BYTES || UNFIT.test(name))
    return reject(
      { code: 'app-setting.invalid-name', setting: name },
      `Use "app." followed by 1 to ${NAME_BYTES} bytes without spaces, such as app.schema.`,
    )
  const bytes = utf8Length(value)
  if (bytes > SETTING_VALUE_BYTES)
    return reject(
      { code: 'app-setting.too-large', setting: name, bytes, limit: SETTING_VALUE_BYTES },
      'Store the value in a row or a file, and put a reference to it in the setting.',
    )
  return BROKEN.test(value)
    ? reject({ code: 'app-setting.invalid-value', setting: name }, 'Use valid UTF-8.')
    : undefined
}

function bytesOf({ name, value }: ConfigEntry): number {
  return isOwn(name) ? utf8Length(name) + utf8Length(value) : 0
}
