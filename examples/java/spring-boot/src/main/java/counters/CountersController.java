package counters;

import static org.springframework.http.MediaType.TEXT_PLAIN;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.libraft.Group;
import io.libraft.LibraftException;
import io.libraft.Outcome;
import io.libraft.ProposeOptions;

import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestHeader;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/** Any instance serves any request, and reads are linearizable. */
@RestController
record CountersController(Group group) {
    @PostMapping("/counters/{name}")
    byte[] add(
            @PathVariable String name,
            @RequestParam int by,
            @RequestHeader("Idempotency-Key") String key)
            throws InterruptedException {
        ProposeOptions options = new ProposeOptions().idempotencyKey(key);
        return group.propose((by + " " + name).getBytes(UTF_8), options).await().result();
    }

    @GetMapping("/counters/{name}")
    byte[] get(@PathVariable String name) throws InterruptedException {
        return group.query(name.getBytes(UTF_8)).await().result();
    }

    @ExceptionHandler
    ResponseEntity<String> failed(LibraftException error) {
        boolean mayRepeat = error.retriable() || error.outcome() == Outcome.UNKNOWN;
        int status =
                switch (error.code()) {
                    case INVALID_ARGUMENT -> 400;
                    case ENTRY_REFUSED -> 409;
                    case ALREADY_APPLIED -> 410;
                    case IDEMPOTENCY_CONFLICT -> 422;
                    default -> mayRepeat ? 503 : 500;
                };
        return ResponseEntity.status(status).contentType(TEXT_PLAIN).body(error.message());
    }
}
