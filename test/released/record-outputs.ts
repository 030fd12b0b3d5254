/** Prints `outputs-KIND-COMMIT.jsonl`. The arguments are `offline` or `cluster`, and the commit. */
import { LiveCluster } from '../harness/live-cluster.ts'
import { buildCommit } from '../harness/release-builds.ts'
import { runClusterCommands } from './cluster-commands.ts'
import { OFFLINE_COMMANDS, writeInputFiles } from './offline-commands.ts'
import { listOutputFields, type RecordedOutput } from './output-fields.ts'

/** Some fields of real agents depend on timing. Only those that every session shows are recorded. */
const CLUSTER_SESSIONS = 3
const WRONG_USAGE = 2

const [kind, commit = ''] = process.argv.slice(2)
const outputs = new Map<string, string[]>()

async function record(cluster: LiveCluster, commandLine: string): Promise<void> {
  const result = await cluster.murmur(...commandLine.split(' '))
  if (result.code === WRONG_USAGE) {
    console.error(`Skipped, because the release rejects it: murmur ${commandLine}`)
    return
  }
  if (result.code !== 0) throw new Error(`murmur ${commandLine}: ${result.out}${result.err}`)
  const fields = listOutputFields(commandLine, result, cluster.folder)
  const common = fields.filter((field) => outputs.get(commandLine)?.includes(field) ?? true)
  outputs.set(commandLine, common)
}

for (let session = 0; session < (kind === 'cluster' ? CLUSTER_SESSIONS : 1); session++) {
  const cluster = new LiveCluster()
  cluster.program = buildCommit(commit)
  const run = (commandLine: string) => record(cluster, commandLine)
  try {
    if (kind === 'cluster') await runClusterCommands(cluster, { act: run, view: run })
    else {
      writeInputFiles(cluster.folder)
      for (const commandLine of OFFLINE_COMMANDS) await run(commandLine)
    }
  } finally {
    await cluster.close()
  }
}
for (const [commandLine, fields] of outputs)
  console.log(JSON.stringify({ commandLine, fields } satisfies RecordedOutput))
