/**
 * Decides whether a row that only some replicas have was deleted or lost. Reads, snapshots, repair
 * and streaming all decide here.
 *
 * A replica that lacks a row below its purge watermark takes it for deleted (see
 * `RepairWatermarks`). If another replica still has the row, one of the two disks is faulty: either
 * the first has lost the row, or the second has lost its deletion. Faulty disks are assumed to be a
 * minority, so the majority of the replicas is right.
 */

/** What is known about a row on one replica. */
export type RowEvidence =
  | 'has'
  /** It lacks the row, and its purge watermark covers the row's timestamp. */
  | 'purged'
  /** It lacks the row, and may simply have missed the write. */
  | 'lacks'
  /** It has not been read. */
  | 'unknown'

/** `unknown` means that the verdict depends on the replicas that have not been read. */
export type RowVerdict = 'present' | 'deleted' | 'unknown'

interface VerdictOptions {
  /** Whether any node takes the row for deleted. It need not be one of the replicas that count. */
  readonly isDisputed?: boolean
  /** The verdict if exactly half of the replicas have the row. */
  readonly tie?: RowVerdict
}

/** The purge watermarks at a row's key. Undefined for one that has not been read. */
interface TieWatermarks {
  readonly holder?: number | undefined
  /** That of the replica which takes the row for deleted. */
  readonly other?: number | undefined
}

/**
 * Returns the verdict of reads, snapshots and repair on a tie. With more than two replicas, half of
 * the disks would have to lose the same row. With two, a single faulty disk causes a tie: a stale
 * one has missed a rise of the purge watermark, and one that has lost the row has not. Without that
 * evidence the row stays, because it can be deleted again, but its last replica cannot be restored.
 */
export function getTieVerdict(
  replicaCount: number,
  { holder, other }: TieWatermarks = {},
): RowVerdict {
  const isHolderStale = holder !== undefined && other !== undefined && holder < other
  return replicaCount === 2 && !isHolderStale ? 'present' : 'deleted'
}

/** @param replicas one entry for each replica of the row's range */
export function judgeRow(
  replicas: readonly RowEvidence[],
  { isDisputed = replicas.includes('purged'), tie = 'deleted' }: VerdictOptions = {},
): RowVerdict {
  if (!isDisputed) return 'present'
  const count = (evidence: RowEvidence): number =>
    replicas.filter((each) => each === evidence).length
  const judge = (holders: number): RowVerdict => {
    if (2 * holders === replicas.length) return tie
    return 2 * holders > replicas.length ? 'present' : 'deleted'
  }
  const verdict = judge(count('has'))
  return verdict === judge(count('has') + count('unknown')) ? verdict : 'unknown'
}
