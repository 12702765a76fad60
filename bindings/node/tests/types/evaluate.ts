// `evaluate` and `alarm` are checked where they are turned on, and are free names elsewhere.

import * as libraft from 'libraft';

declare const node: libraft.Node;

class Plain implements libraft.InMemoryStateMachine {
  apply(entries: libraft.Entry[]): string[] {
    return entries.map((entry) => `${entry.timeMs.toFixed()} ${entry.isEffect}`);
  }

  saveSnapshot(): void {}

  restoreSnapshot(): void {}
}

class Calculator extends Plain implements libraft.InMemoryStateMachine {
  private readonly alarm = false;
  wakeAt = 'dawn';

  evaluate(expression: string): number {
    return this.alarm ? 0 : expression.length;
  }
}

class Tokens extends Plain implements libraft.EvaluatingStateMachine, libraft.WakingStateMachine {
  readonly evaluatesFrom = 0;
  readonly alarm = new libraft.Alarm();

  evaluate(batch: libraft.Batch): Promise<libraft.Evaluation> {
    return Promise.resolve({ results: [batch.requests[0], new libraft.Refusal('no')] });
  }
}

class Confused extends Calculator {
  readonly evaluatesFrom = 0;
}

node.startGroup({ groupId: 1 }, new Calculator());
node.startGroup({ groupId: 2 }, new Tokens());
// @ts-expect-error: its `evaluate` takes no batch
node.startGroup({ groupId: 3 }, new Confused());

export const literal: libraft.StateMachine = {
  kind: 'concurrent',
  evaluatesFrom: 0,
  alarm: new libraft.Alarm(),
  evaluate: (batch) => ({ results: batch.requests, effect: batch.timeMs.toFixed() }),
  apply: (entries) => entries.map((entry) => entry.data),
  prepareSnapshot: () => undefined,
  saveSnapshot: () => undefined,
  restoreSnapshot: () => undefined,
};

// @ts-expect-error: a number is no result
export const wrong: libraft.Evaluation = { results: [5] };
