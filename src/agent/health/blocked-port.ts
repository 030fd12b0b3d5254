/**
 * The evidence for a blocked port. A slow peer and a firewall both cause timeouts. So a failed test of
 * one protocol counts only if the peer's process responds promptly over the other, both before and
 * after that test. An accepted connection is no such response, because the kernel sends it.
 */

/**
 * @param testPort resolves to whether the port in question is open
 * @param respondsOtherwise resolves to whether the process responds promptly over the other protocol
 */
export async function judgePort(
  testPort: () => Promise<boolean>,
  respondsOtherwise: () => Promise<boolean>,
): Promise<'open' | 'blocked' | 'unknown'> {
  if (!(await respondsOtherwise())) return 'unknown'
  if (await testPort()) return 'open'
  return (await respondsOtherwise()) ? 'blocked' : 'unknown'
}
