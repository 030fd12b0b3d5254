/**
 * Stores services registered through the API in the data directory. Clients such as Patroni
 * register once, and do not notice a restart of the agent.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { parsedJson } from '../../base/json.js'
import { errorCodes, errorText } from '../../base/thrown.js'
import { wishes } from '../../client/wishes.js'
import type { ServiceSetting } from '../configuration/service-text.js'
import { replaceFile } from '../disk/whole-file.js'

/** Excludes `command`, which only the agent's own settings may specify. */
const Setting = v.object({ ...wishes.service.entries, forget: v.optional(v.number()) })
const Shape = v.array(v.tuple([v.string(), Setting]))

/** Pairs of service ID and definition. */
type Kept = readonly (readonly [string, ServiceSetting])[]

export class KeptServices {
  private readonly path: string
  private readonly warn: (text: string) => void
  /** The JSON that the file has, or will have after the queued write. */
  private text = '[]'
  private isWaiting = false
  private isBehind = false
  /** Writes are chained on this promise. */
  written = Promise.resolve()

  constructor(directory: string, warn: (text: string) => void) {
    this.path = join(directory, 'services.json')
    this.warn = warn
  }

  read(): Kept {
    try {
      this.text = readFileSync(this.path, 'utf8')
    } catch (error) {
      if (!errorCodes(error).includes('ENOENT'))
        this.warn(`Cannot read ${this.path}: ${errorText(error)}. Register the services again.`)
      return []
    }
    const read = v.safeParse(Shape, parsedJson(this.text))
    if (!read.success) this.warn(`${this.path} is corrupt. Register the services again.`)
    return read.success ? read.output : []
  }

  keep(services: Kept): void {
    const text = JSON.stringify(services)
    if (text === this.text && !this.isBehind) return
    this.text = text
    if (this.isWaiting) return
    this.isWaiting = true
    this.written = this.written
      .then(() => {
        this.isWaiting = false
        this.isBehind = false
        return replaceFile(this.path, this.text)
      })
      .catch((error: unknown) => {
        this.isBehind = true
        this.warn(
          `Cannot save the registered services, so a restart would lose recent changes: ${errorText(error)}`,
        )
      })
  }
}
