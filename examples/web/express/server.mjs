import express from 'express';
import { CommandError, replicate } from 'libraft';

class Counters {
  static commands = ['add'];
  static queries = ['get'];
  values = new Map();

  add(name, by) {
    const value = this.get(name) + by;
    if (value < 0) throw new Error(`${name} would be negative`);
    this.values.set(name, value);
    return value;
  }

  get(name) {
    return this.values.get(name) ?? 0;
  }
}

const options = { cluster: 'counters', nodeId: 1, members: { 1: '127.0.0.1:0' } };
const counters = await replicate(new Counters(), { directory: 'counters-data', ...options });
const app = express();

app.post('/counters/:name', async (request, response) => {
  const idempotencyKey = request.get('Idempotency-Key');
  const by = Number(request.query.by);
  if (!idempotencyKey || !Number.isSafeInteger(by)) return response.sendStatus(400);
  response.json(await counters.add.options({ idempotencyKey })(request.params.name, by));
});

app.get('/counters/:name', async (request, response) => {
  response.json(await counters.get(request.params.name));
});

app.use((error, request, response, next) => {
  const mayRepeat = error.retriable || error.outcome === 'unknown';
  const statuses = { INVALID_ARGUMENT: 400, ALREADY_APPLIED: 410, IDEMPOTENCY_CONFLICT: 422 };
  const status = error instanceof CommandError ? 409 : (statuses[error.code] ?? error.status);
  response.status(status ?? (mayRepeat ? 503 : 500)).type('text').send(error.message);
});

const server = app.listen(process.env.PORT ?? 8000, '127.0.0.1', (error) => {
  if (error) throw error;
  console.log(`listening on port ${server.address().port}`);
});
process.once('SIGTERM', () => server.close(() => counters.close()));
