// A job queue with leases, retries and an outbox.

import { randomUUID } from 'node:crypto';
import { context, NotYet } from 'libraft';

export const LEASE_MS = 30_000;
const ATTEMPTS_MAX = 3;

export class LeaseExpiredError extends Error {}

export class Jobs {
  static commands = ['submit', 'take', 'retry', 'finish', 'nextMail', 'markSent'];
  static types = [LeaseExpiredError];
  ready = new Set();
  leased = new Map();
  outbox = new Map();

  submit(text) {
    const id = randomUUID();
    this.ready.add({ id, text, attempt: 0 });
    return id;
  }

  take() {
    const [job] = this.ready;
    if (!job) throw new NotYet();
    this.ready.delete(job);
    job.attempt++;
    this.leased.set(`${job.id}/${job.attempt}`, job);
    context().callLater(LEASE_MS, 'retry', job);
    return job;
  }

  retry(job) {
    if (!this.leased.delete(`${job.id}/${job.attempt}`)) return;
    if (job.attempt < ATTEMPTS_MAX) this.ready.add(job);
    else this.outbox.set(job.id, `${job.text} has failed`);
  }

  finish(job) {
    if (!this.leased.delete(`${job.id}/${job.attempt}`)) throw new LeaseExpiredError(job.text);
    this.outbox.set(job.id, `${job.text} is done`);
  }

  nextMail() {
    const [mail] = this.outbox;
    if (!mail) throw new NotYet();
    return mail;
  }

  markSent(id) {
    this.outbox.delete(id);
  }
}
