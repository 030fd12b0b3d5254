/** Runs the programs of one part, and saves each record as it arrives, without validating it. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { createInterface } from 'node:readline'
import type { Provenance } from './provenance.ts'

export class PartRun {
  readonly failures: string[] = []
  private readonly records: unknown[] = []
  private readonly files: readonly string[]
  private readonly provenance: Provenance
  private readonly stop: AbortSignal

  /**
   * @param files each receives the result
   * @param stop ends the programs. What they print until they exit is still saved
   */
  constructor(files: readonly string[], provenance: Provenance, stop: AbortSignal) {
    this.files = files
    this.provenance = provenance
    this.stop = stop
  }

  /** Prints each line of output after the label. A failure is saved, and stops no other program. */
  async execute(label: string, program: string, args: readonly string[]): Promise<void> {
    if (this.stop.aborted) return
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
    const terminate = (): void => {
      // The terminal sends SIGINT to the program too, and a second signal would interrupt its cleanup.
      if (this.stop.reason !== 'SIGINT') child.kill('SIGTERM')
    }
    this.stop.addEventListener('abort', terminate)
    createInterface(child.stdout).on('line', (line) => {
      console.log(`[${label}] ${line}`)
      if (!line.startsWith('{')) return
      this.records.push(parseOrKeep(line))
      this.save()
    })
    await once(child, 'close')
    this.stop.removeEventListener('abort', terminate)
    if (child.exitCode === 0) return
    this.failures.push(`${label} failed with ${child.exitCode ?? child.signalCode}`)
    if (this.records.length > 0) this.save()
  }

  private save(): void {
    const { provenance, failures, records } = this
    for (const file of this.files) {
      mkdirSync(dirname(file), { recursive: true })
      writeFileSync(
        `${file}.tmp`,
        `${JSON.stringify({ ...provenance, failures, records }, null, 2)}\n`,
      )
      renameSync(`${file}.tmp`, file)
    }
  }
}

function parseOrKeep(line: string): unknown {
  try {
    return JSON.parse(line)
  } catch {
    return { kind: 'malformed', line }
  }
}
