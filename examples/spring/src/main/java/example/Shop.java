package example;

import java.time.Duration;
import java.util.List;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.ConfigurationPropertiesScan;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** A service that shows the settings that it has from ZooKeeper. */
@SpringBootApplication
@ConfigurationPropertiesScan
@RestController
public class Shop {
    /** A mutable bean takes a change at once. */
    @ConfigurationProperties("pool")
    public static class Pool {
        private volatile int size = 1;
        private volatile List<String> hosts = List.of();

        public void setSize(int size) {
            this.size = size;
        }

        public void setHosts(List<String> hosts) {
            this.hosts = hosts;
        }
    }

    /** A record keeps its values until a restart. */
    @ConfigurationProperties("checkout")
    public record Checkout(Duration timeout) {}

    private final Pool pool;

    /** A plain value is also read only at startup. */
    @Value("${retries:0}")
    private int retries;

    Shop(Pool pool) {
        this.pool = pool;
    }

    @GetMapping("/")
    String settings() {
        return "size=" + pool.size + " hosts=" + pool.hosts + " retries=" + retries + "\n";
    }

    public static void main(String[] arguments) {
        SpringApplication.run(Shop.class, arguments);
    }
}
