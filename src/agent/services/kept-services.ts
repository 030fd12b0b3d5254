/**
 * The services that requests told of, in a file of the data directory. Whoever registers, as Patroni does, does it once,
 * and does not notice that its agent was started again.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { parsedJson } from '../../base/json.js'
import { errorCodes, errorText } from '../../base/thrown.js'
import { wishes } from '../../client/wishes.js'
import type { ServiceSetting } from '../configuration/service-text.js'
import { replaceFile } from '../disk/whole-file.js'

/** Without `command`: only whoever starts the agent gives one. */
const Setting = v.object({ ...wishes.service.entries, forget: v.optional(v.number()) })
const Shape = v.array(v.tuple([v.string(), Setting]))

/** Each with its id. */
type Kept = readonly (readonly [string, ServiceSetting])[]

export class KeptServices {
  private readonly path: string
  private readonly warn: (text: string) => void
  /** What the file has or will have, as JSON. */
  private text = '[]'
  private isWaiting = false
  /** Whether the disk has refused the last write. */
  private isBehind = false
  /** The last write: the next one begins after it. */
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
