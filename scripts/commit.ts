/** The commit that a build reports in `murmur version`. */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './run.ts'

/** @returns the abbreviated commit, or null without git or outside a checkout */
export function readCommit(): string | null {
  // Without this check, git would report the commit of an enclosing repository.
  if (!existsSync(join(root, '.git'))) return null
  const git = spawnSync('git', ['rev-parse', '--short=8', 'HEAD'], { cwd: root, encoding: 'utf8' })
  return git.status === 0 ? git.stdout.trim() : null
}
