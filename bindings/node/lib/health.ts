/** The health of a node. */

/** Whether a node is healthy, and if not, why. `raftctl health` reports the same. */
export interface Health {
  /**
   * Whether the node and all of its groups are in service. If so, a rolling restart can proceed to
   * the next node.
   */
  healthy: boolean;
  /** Whether every group of the node remains available if the node stops now. */
  canStop: boolean;
  /** Why the node is not healthy: one human-readable sentence for each cause. */
  problems: string[];
}
