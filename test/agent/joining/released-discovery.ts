/** Whether a starting agent of a released build takes the only other local agent as its seed. */
import type { LocalIdentity } from '../../../src/agent/joining/local-identity.ts'

export function joinsIn060(self: LocalIdentity, other: LocalIdentity): boolean {
  return self.cluster === other.cluster && self.program === other.program
}

/** For agents with one value of `expect`. */
export function joinsIn070(self: LocalIdentity, other: LocalIdentity): boolean {
  const share = (field: keyof LocalIdentity): boolean =>
    self[field] !== undefined && self[field] === other[field]
  const knows = (a: LocalIdentity, b: LocalIdentity): boolean =>
    a.peers?.includes(b.hostId ?? '') === true
  const isOneProject = self.project === undefined || other.project === undefined || share('project')
  const isOneProgram =
    share('program') && (!self.program.includes('ProcessContainer') || share('entry'))
  const isGuessed = self.cluster !== 'murmuration' || (share('dataParent') && isOneProject)
  return (
    share('cluster') &&
    (knows(self, other) ||
      knows(other, self) ||
      ((isOneProgram || share('script')) && isOneProject) ||
      (self.isNew === true && isGuessed))
  )
}
