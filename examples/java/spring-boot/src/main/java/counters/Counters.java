package counters;

import io.libraft.Item;
import io.libraft.LibraftException;
import io.libraft.Store;

import org.springframework.http.HttpStatus;
import org.springframework.http.ProblemDetail;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;

/** Any instance serves any request, and reads are linearizable. */
@RestController
class Counters {
    private final Store store;

    Counters(Store store) {
        this.store = store;
    }

    @PostMapping("/counters/{name}")
    long increment(@PathVariable String name) throws InterruptedException {
        return store.increment("counters/" + name).await();
    }

    @GetMapping("/counters/{name}")
    long read(@PathVariable String name) throws InterruptedException {
        return Long.parseLong(
                store.get("counters/" + name).await().map(Item::valueText).orElse("0"));
    }

    /** 503 invites a retry, so it is only for calls that cannot count twice. */
    @ExceptionHandler
    ProblemDetail failed(LibraftException error) {
        return ProblemDetail.forStatusAndDetail(
                error.retriable()
                        ? HttpStatus.SERVICE_UNAVAILABLE
                        : HttpStatus.INTERNAL_SERVER_ERROR,
                error.message());
    }
}
