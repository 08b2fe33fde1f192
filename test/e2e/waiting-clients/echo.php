<?php
usleep(300000);
readfile('php://input');
