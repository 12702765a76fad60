import { setTimeout } from 'node:timers/promises';
import { LibraftError, type Group } from 'libraft';

export async function propose(group: Group, data: string, signal: AbortSignal) {
  for (;;) {
    try {
      return await group.propose(data, { timeoutMs: 2000, signal });
    } catch (error) {
      if (!(error instanceof LibraftError && error.retriable)) throw error;
      await setTimeout(50);
    }
  }
}
