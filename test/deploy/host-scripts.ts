/** Runs the scripts whose hosts are namespaces. Their tests skip themselves if a tool is missing. */
import { test } from '@jest/globals'
import { spawn, spawnSync } from 'node:child_process'
import { dirname } from 'node:path'
import { findOnPath } from '../../scripts/mdbook.mjs'
import { ensureBuilt } from '../harness/built.js'
import { waitForExit } from '../harness/live-cluster.js'

export const TOOLS = ['ip', 'curl', 'nsenter', 'openssl', 'setpriv', 'useradd']
const PATH = `${dirname(process.execPath)}:${process.env['PATH']}:/usr/sbin:/sbin`

const canRun =
  spawnSync('unshare', ['--net', '--pid', '--fork', 'true']).status === 0 &&
  TOOLS.every((tool) => findOnPath(tool, PATH) !== null)
export const testWithHosts = canRun ? test : test.skip
export const testWithAnsible =
  findOnPath('ansible-playbook', PATH) === null ? test.skip : testWithHosts

export async function runScript(...args: string[]): Promise<string> {
  await ensureBuilt()
  const { out, err } = await waitForExit(spawn('bash', args, { env: { ...process.env, PATH } }))
  return out + err
}
