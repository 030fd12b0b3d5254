/**
 * Stores maintenance mode and the services registered through the API in the data directory.
 * Clients such as Patroni register once, and do not notice a restart of the agent.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { tryParseJson } from '../../../base/wire/json.ts'
import { errorCodes, errorMessage } from '../../../base/text/error-details.ts'
import { dictionary } from '../../../client/api/common-schemas.ts'
import { requestSchemas } from '../../../client/api/request-schemas.ts'
import { replaceFile } from '../../../agent/disk/atomic-file.ts'
import { NamedCheck, type ServiceRegistration } from './registration.ts'

/**
 * Excludes `command`, which only the agent's own settings may specify. Names, ports, tags and
 * metadata have the wider limits of the Consul-compatible API.
 */
const StoredService = v.object({
  ...requestSchemas.service.entries,
  name: v.string(),
  port: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(65_535)),
  tags: v.optional(v.array(v.string()), []),
  texts: v.optional(dictionary(v.string(), v.string()), {}),
  forget: v.optional(v.number()),
  checks: v.optional(v.array(NamedCheck)),
  options: v.optional(
    v.object({
      weights: v.object({ passing: v.number(), warning: v.number() }),
      taggedAddresses: v.array(v.object({ tag: v.string(), host: v.string(), port: v.number() })),
      enableTagOverride: v.boolean(),
    }),
  ),
})

/** Pairs of service ID and registration. */
type StoredServices = readonly (readonly [string, ServiceRegistration])[]

/** The reasons for the maintenance of the node, and of services by ID. */
interface StoredMaintenance {
  readonly node?: string | undefined
  readonly services: readonly (readonly [string, string])[]
}

export class PersistedServices {
  readonly services: JsonFile<StoredServices>
  /** A separate file, because it also covers the services from the settings. */
  readonly maintenance: JsonFile<StoredMaintenance>

  constructor(directory: string, warn: (text: string) => void) {
    this.services = new JsonFile<StoredServices>({
      path: join(directory, 'services.json'),
      schema: v.array(v.tuple([v.string(), StoredService])),
      empty: [],
      advice: 'Register the services again.',
      warn,
    })
    this.maintenance = new JsonFile<StoredMaintenance>({
      path: join(directory, 'maintenance.json'),
      schema: v.object({
        node: v.optional(v.string()),
        services: v.array(v.tuple([v.string(), v.string()])),
      }),
      empty: { services: [] },
      advice: 'Enable maintenance mode again where it is needed.',
      warn,
    })
  }

  /** Resolves when all writes so far have completed or failed. */
  async flush(): Promise<void> {
    await Promise.all([this.services.lastWrite, this.maintenance.lastWrite])
  }
}

interface JsonFileOptions<T> {
  readonly path: string
  readonly schema: v.GenericSchema<unknown, T>
  /** The value of a missing or unreadable file. */
  readonly empty: T
  /** What the operator should do if the file's contents are lost. */
  readonly advice: string
  readonly warn: (text: string) => void
}

/** A JSON file that is replaced in the background. Consecutive changes share a write. */
class JsonFile<T> {
  /** Writes are chained on this promise. */
  lastWrite = Promise.resolve()
  private readonly options: JsonFileOptions<T>
  /** The JSON that the file has, or will have after the queued write. */
  private text: string
  private isWriteQueued = false
  private lastWriteFailed = false

  constructor(options: JsonFileOptions<T>) {
    this.options = options
    this.text = JSON.stringify(options.empty)
  }

  load(): T {
    const { path, schema, empty, advice, warn } = this.options
    try {
      this.text = readFileSync(path, 'utf8')
    } catch (error) {
      if (!errorCodes(error).includes('ENOENT'))
        warn(`Cannot read ${path}: ${errorMessage(error)}. ${advice}`)
      return empty
    }
    const parsed = v.safeParse(schema, tryParseJson(this.text))
    if (!parsed.success) warn(`${path} is corrupt. ${advice}`)
    return parsed.success ? parsed.output : empty
  }

  save(value: T): void {
    const { path, warn } = this.options
    const text = JSON.stringify(value)
    if (text === this.text && !this.lastWriteFailed) return
    this.text = text
    if (this.isWriteQueued) return
    this.isWriteQueued = true
    this.lastWrite = this.lastWrite
      .then(() => {
        this.isWriteQueued = false
        this.lastWriteFailed = false
        return replaceFile(path, this.text)
      })
      .catch((error: unknown) => {
        this.lastWriteFailed = true
        warn(`Cannot save ${path}, so a restart would lose recent changes: ${errorMessage(error)}`)
      })
  }
}
