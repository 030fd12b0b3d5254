/** Builds the Go program that runs hashicorp/memberlist for the benchmarks. */
import { execFileSync } from 'node:child_process'
import { resolve } from 'node:path'

export const MEMBERLIST_BINARY = resolve('dist/bench/memberlist')

export function compileMemberlist(): void {
  execFileSync('go', ['build', '-o', MEMBERLIST_BINARY, '.'], { cwd: 'bench/size/memberlist' })
}
