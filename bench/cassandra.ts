/**
 * Takes Murmuration or Apache Cassandra through the same steps. It prints a record for each step.
 * bench/README.md describes the method.
 *
 *   node bench/cassandra.ts murmur|cassandra
 */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runIsolated } from './isolation.ts'
import { withClient } from './requests/comparison.ts'

/** Has Maven download the jars into its local repository, unless they are there. */
function resolveClassPath(folder: string): string {
  const file = join(folder, 'class-path')
  const pom = join(import.meta.dirname, 'cassandra/pom.xml')
  const goal = ['dependency:build-classpath', '-DincludeScope=runtime', `-Dmdep.outputFile=${file}`]
  // Maven writes its errors to standard output, which is reserved for the results.
  execFileSync('mvn', ['--quiet', '--batch-mode', '--file', pom, ...goal], {
    stdio: ['ignore', process.stderr, process.stderr],
  })
  return readFileSync(file, 'utf8')
}

const [system = '', ...extra] = process.argv.slice(2)
if (!['murmur', 'cassandra'].includes(system) || extra.length > 0) {
  console.error('usage: bench/cassandra.ts murmur|cassandra')
  process.exit(2)
}

// Every agent would parse this certificate file at startup.
delete process.env['NODE_EXTRA_CA_CERTS']

// The downloads come first, because the namespace has no network.
await withClient(async (client, folder) => {
  const classPath = system === 'cassandra' ? resolveClassPath(folder) : ''
  const script = join(import.meta.dirname, 'cassandra/run.ts')
  const print = (text: string): void => void process.stdout.write(text)
  const output = await runIsolated(script, [system, client, classPath], print)
  if (output === undefined) process.exitCode = 1
})
