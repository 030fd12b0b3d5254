/**
 * Per-member state that needs no cleanup code. A component creates its map or set from the lifetime
 * that the entries should have, such as "until the member restarts". The lifetime's owner
 * ends it for a member, which deletes the member's entry from all those collections.
 *
 * The collections are plain maps and sets, so access costs nothing extra and snapshots can hold
 * them. State that must outlive a member, such as votes and bans, must not be created here.
 */
export class MemberLifetime<Key> {
  /** They are never unregistered, so only components that live as long as this one create them. */
  private readonly collections: (Map<Key, unknown> | Set<Key>)[] = []
  private readonly nested: MemberLifetime<Key>[] = []

  createMap<Value>(): Map<Key, Value> {
    const map = new Map<Key, Value>()
    this.collections.push(map)
    return map
  }

  createSet(): Set<Key> {
    const set = new Set<Key>()
    this.collections.push(set)
    return set
  }

  /** Creates a shorter lifetime, which ends with this one at the latest. */
  createNested(): MemberLifetime<Key> {
    const lifetime = new MemberLifetime<Key>()
    this.nested.push(lifetime)
    return lifetime
  }

  end(member: Key): void {
    for (const collection of this.collections) collection.delete(member)
    for (const lifetime of this.nested) lifetime.end(member)
  }

  /** Ends the lifetime for all members that have an entry and match the predicate. */
  endWhere(hasEnded: (member: Key) => boolean): void {
    for (const collection of this.collections)
      for (const member of collection.keys()) if (hasEnded(member)) collection.delete(member)
    for (const lifetime of this.nested) lifetime.endWhere(hasEnded)
  }
}
