import java.io.*;
import java.security.KeyStore;
import java.util.*;
import javax.security.auth.x500.X500Principal;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

// Records how Java spells distinguished names and how Kafka applies mapping rules.
public class Generate {
    static final String[] NAMES = {
        "CN=alice, OU=eng, O=Example, L=Berlin, ST=BE, C=DE", "C=DE, O=Example, CN=reversed", "",
        "CN=a, OU=one, OU=two, DC=example, DC=com", "CN=a+UID=b+OU=c, O=multi",
        "EMAILADDRESS=a@example.com, SERIALNUMBER=12, T=Dr, SURNAME=S, STREET=Main St, CN=a",
        "CN=a\\,b\\+c\\\"d\\\\e\\<f\\>g\\;h\\=i\\#j", "CN=\\#first", "CN=\\ \\ padded inside\\ \\ ",
        "CN=J\u00fcrgen \u4e16\u754c", "CN=nul\\00byte", "CN=\\0dreturn\\0d", "CN=#020105", "CN=*.example.com, O=a/b",
    };
    static final String[] RULES = {
        "DEFAULT", "", " , DEFAULT ,", "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/",
        "RULE:^CN=(.*?),OU=(.*?),O=(.*?)$/$1@$2/L, DEFAULT", "RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U",
        "RULE:^CN=([^,]*),.*$/$1@$4/", "RULE:^CN=([^,]*),.*$/$10$01/", "RULE:^CN=([^,]*),.*$/\\$1\\/$0/",
        "RULE:CN=(?<user>\\w+).*/${user}x/", "RULE:.*/everybody/", "RULE:(.*)/<$1>/", "RULE:CN=(.*?)/$1/",
        "RULE:^CN=((\\\\,|\\w)+)(,.*|$)/$1/,RULE:^CN=a\\/b$/slash/", "RULE:^CN=(x)?(.*)$/$1$2/",
        "default", "RULE:a/b", "RULE:a/b/X", "RULE:a/b/LU", "RULE:(/b/", "DEFAULTS", "DEFAULT DEFAULT",
    };
    static final String[] SUBJECTS = {"CN=Duke,OU=ServiceUsers,O=Org", "CN=Doe\\,Jo,OU=Admin,O=Org", "CN=a/b"};

    public static void main(String[] args) throws Exception {
        HexFormat hex = HexFormat.of();
        try (PrintWriter out = new PrintWriter("names.tsv", "UTF-8")) {
            for (String name : NAMES) {
                byte[] der = new X500Principal(name).getEncoded();
                out.println(hex.formatHex(der) + "\t" + new X500Principal(der).getName().replace("\r", "<CR>"));
            }
        }
        try (PrintWriter out = new PrintWriter("rules.tsv", "UTF-8")) {
            for (String rules : RULES) {
                for (String subject : SUBJECTS) {
                    out.println(rules + "\t" + subject + "\t" + apply(rules, subject));
                }
            }
        }
        // keytool cannot give a PKCS12 key its own password, but Java's API can.
        char[] store = "store-secret".toCharArray();
        KeyStore from = KeyStore.getInstance(new File("several.p12"), store), to = KeyStore.getInstance("PKCS12");
        to.load(null, null);
        to.setKeyEntry("ec", from.getKey("ec", store), "key-secret".toCharArray(), from.getCertificateChain("ec"));
        try (OutputStream out = new FileOutputStream("key-password.p12")) {
            to.store(out, store);
        }
    }

    static String apply(String rules, String subject) {
        try {
            return SslPrincipalMapper.fromRules(rules).getName(subject);
        } catch (IOException e) {
            return "(no match)";
        } catch (IllegalArgumentException e) {
            return "(invalid)";
        }
    }
}
