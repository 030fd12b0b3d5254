/** Runs the scripts whose hosts are namespaces. */
import { spawn, spawnSync } from 'node:child_process'
import { dirname } from 'node:path'
import { findOnPath } from '../../scripts/mdbook.ts'
import { ensureBuilt } from '../harness/built.ts'
import { waitForExit } from '../harness/live-cluster.ts'

export const TOOLS = ['ip', 'curl', 'nsenter', 'openssl', 'setpriv', 'useradd']
const PATH = `${dirname(process.execPath)}:${process.env['PATH']}:/usr/sbin:/sbin`

export const canCreateHosts =
  spawnSync('unshare', ['--net', '--pid', '--fork', 'true']).status === 0 &&
  TOOLS.every((tool) => findOnPath(tool, PATH) !== null)
export const hasAnsible = findOnPath('ansible-playbook', PATH) !== null

export async function runScript(...args: string[]): Promise<string> {
  await ensureBuilt()
  const { out, err } = await waitForExit(spawn('bash', args, { env: { ...process.env, PATH } }))
  return out + err
}
