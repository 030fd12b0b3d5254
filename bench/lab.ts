/**
 * Drives the lab (bench/lab), a Python program that runs clusters of real agents in separate
 * network namespaces.
 */
import { execFile } from 'node:child_process'
import { resolve } from 'node:path'
import { promisify } from 'node:util'
import { MEMBERLIST_BINARY } from './size/memberlist-binary.ts'

const run = promisify(execFile)

export type System = 'serf' | 'murmur'

/** One result line printed by the lab. */
export interface LabMeasurement<S extends string = System> {
  readonly system: S
  readonly version: string
  readonly at: string
  readonly result: Readonly<Record<string, unknown>>
}

/** Lists the lab's missing prerequisites, each with how to get it. Empty if the lab can run. */
export async function findMissingPrerequisites(): Promise<string[]> {
  const problems: string[] = []
  if (process.getuid?.() !== 0) problems.push('root: network namespaces need it')
  for (const [command, packageName] of [
    ['serf', 'serf'],
    ['ip', 'iproute2'],
    ['python3', 'python3'],
  ] as const) {
    const found = await run('sh', ['-c', `command -v ${command}`]).catch(() => undefined)
    if (found === undefined) problems.push(`${command}: apt-get install ${packageName}`)
  }
  return problems
}

/**
 * Runs an experiment on a fresh cluster. If the lab fails, logs the error and returns undefined.
 */
export async function runLabExperiment<S extends System | 'memberlist'>(
  system: S,
  experiment: string,
  args: readonly string[],
): Promise<LabMeasurement<S> | undefined> {
  const labEnv = {
    MURMUR: `node ${resolve('dist/murmur.js')}`,
    MURMUR_API_OPEN: 'true',
    MEMBERLIST: MEMBERLIST_BINARY,
  }
  const env = { ...process.env, ...labEnv }
  const argv = ['lab.py', experiment, '--adapter', system, ...args]
  try {
    const options = { cwd: 'bench/lab', env, timeout: 900_000, maxBuffer: 1 << 26 }
    const { stdout } = await run('python3', argv, options)
    const line = stdout.split('\n').find((text) => text.startsWith('{'))
    return line === undefined ? undefined : parseMeasurement(JSON.parse(line), system)
  } catch (error) {
    process.stderr.write(
      `${system} ${experiment} ${args.join(' ')}: ${String(error).slice(-600)}\n`,
    )
    return undefined
  }
}

function parseMeasurement<S extends string>(
  line: unknown,
  system: S,
): LabMeasurement<S> | undefined {
  if (!isRecord(line) || !isRecord(line['result'])) return undefined
  const { version, at, result } = line
  return { system, version: String(version), at: String(at), result }
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
