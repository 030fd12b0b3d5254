/**
 * Stores services registered through the API in the data directory. Clients such as Patroni
 * register once, and do not notice a restart of the agent.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { tryParseJson } from '../../../base/json.js'
import { errorCodes, errorMessage } from '../../../base/error-details.js'
import { requestSchemas } from '../../../client/request-schemas.js'
import type { ServiceSetting } from '../../../agent/configuration/service-setting.js'
import { replaceFile } from '../../../agent/disk/atomic-file.js'

/** Excludes `command`, which only the agent's own settings may specify. */
const ServiceSchema = v.object({
  ...requestSchemas.service.entries,
  forget: v.optional(v.number()),
})
const FileSchema = v.array(v.tuple([v.string(), ServiceSchema]))

/** Pairs of service ID and definition. */
type ServiceEntries = readonly (readonly [string, ServiceSetting])[]

export class PersistedServices {
  private readonly path: string
  private readonly warn: (text: string) => void
  /** The JSON that the file has, or will have after the queued write. */
  private text = '[]'
  private isWriteQueued = false
  private lastWriteFailed = false
  /** Writes are chained on this promise. */
  lastWrite = Promise.resolve()

  constructor(directory: string, warn: (text: string) => void) {
    this.path = join(directory, 'services.json')
    this.warn = warn
  }

  load(): ServiceEntries {
    try {
      this.text = readFileSync(this.path, 'utf8')
    } catch (error) {
      if (!errorCodes(error).includes('ENOENT'))
        this.warn(`Cannot read ${this.path}: ${errorMessage(error)}. Register the services again.`)
      return []
    }
    const read = v.safeParse(FileSchema, tryParseJson(this.text))
    if (!read.success) this.warn(`${this.path} is corrupt. Register the services again.`)
    return read.success ? read.output : []
  }

  save(services: ServiceEntries): void {
    const text = JSON.stringify(services)
    if (text === this.text && !this.lastWriteFailed) return
    this.text = text
    if (this.isWriteQueued) return
    this.isWriteQueued = true
    this.lastWrite = this.lastWrite
      .then(() => {
        this.isWriteQueued = false
        this.lastWriteFailed = false
        return replaceFile(this.path, this.text)
      })
      .catch((error: unknown) => {
        this.lastWriteFailed = true
        this.warn(
          `Cannot save the registered services, so a restart would lose recent changes: ${errorMessage(error)}`,
        )
      })
  }
}
