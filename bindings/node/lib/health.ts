/** The health of a node. */

/** Whether a node serves, and why not. `raftctl health` gives the same answer. */
export interface Health {
  /**
   * Whether the node and all of its groups serve. Then it can take the place of another one in a
   * rolling restart.
   */
  healthy: boolean;
  /** Whether every group of the node goes on if the node stops now. */
  canStop: boolean;
  /** Why the node is not healthy: one sentence for each cause, for people. */
  problems: string[];
}
