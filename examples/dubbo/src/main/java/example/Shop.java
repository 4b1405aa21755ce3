package example;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.rpc.model.FrameworkModel;

/** Two providers in the zones east and west, and a consumer whose HTTP page says which of them answer. */
public final class Shop {
    private static final int CALLS = 10;

    public interface Cart {
        String zone();
    }

    public record ZoneCart(String zone) implements Cart {}

    public static void main(String[] arguments) throws IOException {
        provide("east");
        provide("west");

        ReferenceConfig<Cart> reference = new ReferenceConfig<>();
        reference.setInterface(Cart.class);
        reference.setScope("remote");
        reference.setLoadbalance("roundrobin");
        reference.setTimeout(5000);
        application("web").reference(reference).start();

        int port = Integer.parseInt(System.getenv("PORT"));
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
        server.createContext("/", exchange -> respond(exchange, reference.get()));
        server.start();
    }

    private static DubboBootstrap application(String name) {
        ApplicationConfig application = new ApplicationConfig(name);
        application.setQosEnable(false);
        application.setRegisterMode("interface");
        application.setEnableFileCache(false);
        RegistryConfig registry = new RegistryConfig("zookeeper://" + System.getenv("ZOOKEEPER"));
        return DubboBootstrap.newInstance(new FrameworkModel()).application(application).registry(registry);
    }

    private static int freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
            return socket.getLocalPort();
        }
    }

    private static void provide(String zone) throws IOException {
        ProtocolConfig protocol = new ProtocolConfig("dubbo", freePort());
        // With a plain 127.0.0.1, Dubbo would listen on all addresses.
        protocol.setHost("[::ffff:127.0.0.1]");

        ServiceConfig<Cart> service = new ServiceConfig<>();
        service.setInterface(Cart.class);
        service.setRef(new ZoneCart(zone));
        service.setWarmup(1);
        service.setParameters(new HashMap<>(Map.of("zone", zone)));
        application("cart").protocol(protocol).service(service).start();
    }

    private static void respond(HttpExchange exchange, Cart cart) throws IOException {
        int status = 200;
        String text;
        try {
            text = Stream.generate(cart::zone).limit(CALLS).distinct().sorted().collect(Collectors.joining(" "));
        } catch (RuntimeException failure) {
            status = 503;
            text = failure.getMessage();
        }

        byte[] body = (text + "\n").getBytes(StandardCharsets.UTF_8);
        exchange.sendResponseHeaders(status, body.length);
        exchange.getResponseBody().write(body);
        exchange.close();
    }
}
