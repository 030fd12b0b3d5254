/**
 * Runs the example analysis script, which runs a parameter sweep and reads its results. Skipped
 * without Python.
 */
import { expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ensureBuilt } from '../harness/built.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))
const testWithPython = spawnSync('python3', ['--version']).status === 0 ? test : test.skip

testWithPython(
  'growth.py prints a row per protocol and size, and plots if matplotlib is installed',
  async () => {
    await ensureBuilt()
    using folder = mkdtempDisposableSync(join(tmpdir(), 'murmur-notebook-'))
    const murmur = `'${process.execPath}' '${root}dist/murmur.js'`
    const size = ['--nodes', '4,8', '--seeds', '1-2', '--murmur', murmur]
    const args = [join(root, 'examples/notebook/growth.py'), ...size]
    const { stdout, stderr } = spawnSync('python3', args, { cwd: folder.path, encoding: 'utf8' })
    const rows = stdout.match(/^(murmur|swim|lifeguard) +[48] +\d+\.\d\d s +\d+\.\d\d s$/gm)
    expect({ rows: rows?.length, stderr }).toMatchObject({ rows: 6 })
    const hasPlots = spawnSync('python3', ['-c', 'import matplotlib']).status === 0
    expect(existsSync(join(folder.path, 'growth-4,8-seeds-1-2/growth.png'))).toBe(hasPlots)
  },
)
